"""What released versions wrote (tests/data/released) opens whole and takes writes."""
import errno
import json
import subprocess

from harness import eq, fails, group_options, test
from released_files import DATA, compare, coterie, describe, same_contents, same_lines, unpack

group_options(__name__, tier='quick', labels=['asan-nightly'])


def verify(t, name):
    fixture, db = DATA / '0.1.0' / name, t.dir / 'tree.db'
    subprocess.run(['tar', '-C', t.dir, '-xf', fixture.with_suffix('.tar.zst')], check=True)
    if name == 'backup':
        coterie('restore', db.with_suffix('.backup'), '--db', db)
    coterie('check', db)
    d = t.daemon(db=db)
    compare(d, fixture.with_suffix('.manifest').read_text())
    eq(d.status()['digest'], fixture.with_suffix('.digest').read_text().strip())
    with open(d.mnt / 'first/text', 'a') as f:
        f.write('more\n')
    written = list(describe(d.mnt))
    d.stop()
    eq(d.check().returncode, 0)
    d.start()
    same_lines(describe(d.mnt), written)
    eq((d.mnt / 'first/text').read_text()[-5:], 'more\n')
    backup = db.with_name('new.backup')
    for level, version in (1, 1), (3, 2):
        eq(d.status()['feature_level'], level)
        d.coterie('backup', backup, '--replace')
        eq(backup.read_bytes()[8], version, 'version of the backup')
        d.coterie('cluster', 'upgrade')


@test
def after_a_clean_stop(t):
    verify(t, 'clean')


@test
def after_a_kill(t):
    verify(t, 'killed')


@test
def from_a_backup(t):
    verify(t, 'backup')


@test
def a_database_keeps_its_rules_and_history(t):
    expected, db = unpack(t.dir, '0.2.0'), t.dir / 'db/tree.db'
    coterie('check', db)
    d = t.daemon(db=db)
    compare(d, (expected / 'manifest').read_text())
    rules = json.loads(d.coterie('rule', 'list', '--json').stdout)
    for rule, old in zip(rules, json.loads((expected / 'rules').read_text()), strict=True):
        eq({key: rule[key] for key in old}, old)
    fails(errno.EEXIST, (d.mnt / 'hosts/b/1.conf').write_text, '1')
    for position in '1.151', '1.157', '1.295':
        d.coterie('revert', d.mnt, '--to', position)
        same_contents(d.mnt, expected / ('at-' + position))
    d.stop()
    coterie('check', db)


@test
def a_backup_of_format_2_is_restored(t):
    expected, db = unpack(t.dir, '0.2.0'), t.dir / 'restored.db'
    coterie('restore', t.dir / 'tree.backup', '--db', db)
    same_contents(t.daemon(db=db).mnt, expected / 'last-backup')


@test
def a_repository_and_its_stream_are_restored(t):
    expected = unpack(t.dir, '0.2.0')
    coterie('repo', 'init', t.dir / 'imported')
    coterie('repo', 'import', t.dir / 'imported', t.dir / 'stream')
    for repo in t.dir / 'repo', t.dir / 'imported':
        coterie('repo', 'verify', repo)
        first, _ = json.loads(coterie('repo', 'list', repo, '--json'))
        for backup, name in (first['id'], 'first-backup'), ('latest', 'last-backup'):
            coterie('repo', 'restore', repo, backup, '--to', repo.with_suffix('.' + name))
            same_contents(repo.with_suffix('.' + name), expected / name)
