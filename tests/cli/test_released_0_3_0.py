"""What version 0.3.0 stored opens whole. tests/data/released/README.md describes the files."""
import errno
import json
import os
import re
import subprocess

from harness import eq, fails, group_options, test
from test_released import DATA, compare, coterie, describe, same_contents, same_lines

group_options(__name__, tier='quick', labels=['asan-nightly'])


def unpack(t):
    subprocess.run(['tar', '-C', t.dir, '--warning=no-timestamp', '-xf',
                    DATA / '0.3.0/fixtures.tar.zst'], check=True)
    return t.dir / 'expected'


def same_as_archived(root, expected):
    """Compares all that an archive holds: also link counts and modification times."""
    lines = [re.sub(r' atime=.* blocks=\d+', '', line) for line in describe(root)]
    same_lines(lines[1:], expected.read_text().splitlines())


def stop_and_check(d):
    d.stop()
    coterie('check', d.db)


def revert_to_each(d, expected, prefix, positions):
    for position in positions:
        d.coterie('revert', d.mnt, '--to', position)
        same_contents(d.mnt, expected / f'{prefix}-{position}')


def versions(text):
    """Leaves out the times of the second epoch: they were only in the log, and are not exact."""
    return [[v.get(key) for key in ('position', 'before', 'path', 'change', 'uid', 'program')]
            + [v['position'].startswith('1.') and v['time']] for v in json.loads(text)['versions']]


@test
def a_database_keeps_its_history_and_its_unfinished_revert(t):
    expected, db = unpack(t), t.dir / 'db/tree.db'
    coterie('check', db)
    d = t.daemon(db=db)
    eq(d.status()['feature_level'], 3)
    compare(d, (expected / 'manifest').read_text())
    same_lines(versions(d.coterie('history', d.mnt, '--json').stdout),
               versions((expected / 'history.json').read_text()))
    difference = d.coterie('diff', d.mnt / 'first/text8').stdout
    eq(re.findall(r'^[-+][^-+].*', difference, re.M), ['+saved by vim'])
    forgotten = (expected / 'forgotten').read_text().strip()
    for name in 'draft', 'leak':
        done = d.coterie('show', d.mnt / name, '--at', forgotten, check=False)
        assert done.returncode > 0 and not done.stdout, done
    assert 'is damaged: inode' in json.dumps(d.status()), 'the past repair is not listed'
    fails(errno.EEXIST, (d.mnt / 'hosts/b/1.conf').write_text, '1')
    revert_to_each(d, expected, 'at', [(expected / 'unfinished').read_text().strip()])
    eq(list(db.parent.glob('*-holds/*')), [])
    revert_to_each(d, expected, 'at', ['1.117', '1.144', '2.256'])
    stop_and_check(d)


@test
def a_history_begun_by_0_2_0_is_whole(t):
    expected, db = unpack(t), t.dir / 'upgraded/tree.db'
    coterie('check', db)
    d = t.daemon(db=db)
    eq(d.status()['feature_level'], 2)
    revert_to_each(d, expected, 'upgraded', ['1.151', '1.157', '1.295', '2.308', '2.309'])
    stop_and_check(d)


@test
def an_interrupted_repair_is_finished(t):
    expected = unpack(t)
    d = t.daemon(db=t.dir / 'repairing/tree.db')
    same_contents(d.mnt, expected / 'repairing')
    (d.mnt / 'more').write_text('more')
    stop_and_check(d)


@test
def a_member_keeps_its_name_and_its_conflicts(t):
    expected, db = unpack(t), t.dir / 'member/tree.db'
    eq(coterie('conflicts', 'show', '/both', '--content', '--db', db),
       (expected / 'conflict').read_text())
    d = t.daemon(db=db, start=False)
    # In a new network namespace it finds no corosync, so its name can only come from its files.
    command = ['unshare', '--net', *(word for word in d.command() if word != '--standalone')]
    d.command = lambda: command
    d.start()
    same_contents(d.mnt, expected / 'member')
    eq(os.readlink(d.mnt / '.coterie/local'), (expected / 'local').read_text().strip())
    stop_and_check(d)
    eq(re.findall(r'.*(?:tree\.db-no[td]e|\bnote\b).*', d.log.read_text()), [], 'complaints')


@test
def a_backup_and_a_dump_are_restored(t):
    expected, db = unpack(t), t.dir / 'restored.db'
    coterie('restore', t.dir / 'tree.backup', '--db', db)
    restored, loaded = t.daemon('restored', db=db), t.daemon('loaded')
    eq(restored.status()['feature_level'], 3)
    loaded.coterie('load', t.dir / 'tree.tar', '--numeric-owner')
    for d in restored, loaded:
        same_as_archived(d.mnt, expected / 'portable')
        stop_and_check(d)


@test
def repositories_and_a_stream_are_restored(t):
    expected, db = unpack(t), t.dir / 'restored.db'
    coterie('repo', 'init', t.dir / 'imported')
    coterie('repo', 'import', t.dir / 'imported', t.dir / 'stream', '--sync-level', 'none')
    for name, prefix, count in ('repo', 'repo', 3), ('imported', 'repo', 3), ('mixed', 'mixed', 1):
        coterie('repo', 'verify', t.dir / name)
        manifests = list(expected.glob(prefix + '-*'))
        eq(len(manifests), count)
        for manifest in manifests:
            backup = manifest.name.removeprefix(prefix + '-')
            coterie('repo', 'restore', t.dir / name, backup, '--to', t.dir / (name + backup))
            same_as_archived(t.dir / (name + backup), manifest)
    backups = json.loads(coterie('repo', 'list', t.dir / 'repo', '--json'))
    eq(['{id} {tree}'.format(**b) for b in backups], (expected / 'trees').read_text().splitlines())
    coterie('repo', 'restore', t.dir / 'repo', backups[-1]['id'], '--db', db)
    d = t.daemon(db=db)
    same_as_archived(d.mnt, expected / 'portable')
    stop_and_check(d)
