"""What version 0.3.0 stored opens whole. tests/data/released/README.md describes the files."""
import errno
import json
import os
import re

from harness import eq, fails, group_options, test
from released_files import (as_member, compare, complaints_about_notes, coterie,
                            restore_backup_and_dump, restore_repositories, revert_to_each,
                            same_as_archived, same_contents, same_lines, stop_and_check, unpack)

group_options(__name__, tier='quick', labels=['asan-nightly'])


def versions(text):
    """Leaves out the times of the second epoch: they were only in the log, and are not exact."""
    return [[v.get(key) for key in ('position', 'before', 'path', 'change', 'uid', 'program')]
            + [v['position'].startswith('1.') and v['time']] for v in json.loads(text)['versions']]


@test
def a_database_keeps_its_history_and_its_unfinished_revert(t):
    expected, db = unpack(t.dir, '0.3.0'), t.dir / 'db/tree.db'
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
    expected, db = unpack(t.dir, '0.3.0'), t.dir / 'upgraded/tree.db'
    coterie('check', db)
    d = t.daemon(db=db)
    eq(d.status()['feature_level'], 2)
    revert_to_each(d, expected, 'upgraded', ['1.151', '1.157', '1.295', '2.308', '2.309'])
    stop_and_check(d)


@test
def an_interrupted_repair_is_finished(t):
    expected = unpack(t.dir, '0.3.0')
    d = t.daemon(db=t.dir / 'repairing/tree.db')
    same_contents(d.mnt, expected / 'repairing')
    (d.mnt / 'more').write_text('more')
    stop_and_check(d)


@test
def a_member_keeps_its_name_and_its_conflicts(t):
    expected, db = unpack(t.dir, '0.3.0'), t.dir / 'member/tree.db'
    eq(coterie('conflicts', 'show', '/both', '--content', '--db', db),
       (expected / 'conflict').read_text())
    d = as_member(t.daemon(db=db, start=False)).start()
    same_contents(d.mnt, expected / 'member')
    eq(os.readlink(d.mnt / '.coterie/local'), (expected / 'local').read_text().strip())
    stop_and_check(d)
    eq(complaints_about_notes(d), [])


@test
def a_backup_and_a_dump_are_restored(t):
    restore_backup_and_dump(t, unpack(t.dir, '0.3.0'))


@test
def repositories_and_a_stream_are_restored(t):
    expected, db = unpack(t.dir, '0.3.0'), t.dir / 'restored.db'
    restore_repositories(t.dir, in_repo=3, in_mixed=1)
    backups = json.loads(coterie('repo', 'list', t.dir / 'repo', '--json'))
    eq(['{id} {tree}'.format(**b) for b in backups], (expected / 'trees').read_text().splitlines())
    coterie('repo', 'restore', t.dir / 'repo', backups[-1]['id'], '--db', db)
    d = t.daemon(db=db)
    same_as_archived(d.mnt, expected / 'portable')
    stop_and_check(d)
