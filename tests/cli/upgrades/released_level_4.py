"""Checks of what releases have stored since 0.6.0 and its feature level 4, for test_released.py."""
import json
import re
import shutil

from harness import eq
from released_files import (agree, as_member, ask, checked_daemon, compare, coterie,
                            revert_to_each, same_as_archived, same_contents, stop_and_check, unpack)


def same_gaps(d, listing):
    """The listing has a position in each line, and what the file held there unless it is pruned."""
    for line in listing.read_text().splitlines():
        position, text = line.split(' ', 1)
        done = d.coterie('show', d.mnt / 'burst', '--at', position, check=False)
        eq((done.stdout.strip(), done.returncode == 0), (text, bool(text)), position)
    eq(ask(d, 'history', d.mnt / 'burst').get('damaged', []), [])


def rules_are_quiet(d):
    for file in d.mnt / 'early/team/f', d.mnt / 'late/team/f':
        file.chmod(0o600)
        eq((file.stat().st_mode & 0o7777, file.stat().st_gid), (0o664, 3000))


def same_login_users(d, expected):
    def changed(settings):
        return [s['changed'] | s for s in settings if s['name'] in ('locks_max', 'lock_waits_max')]

    agree(changed(ask(d, 'get')), changed(json.loads((expected / 'get.json').read_text())),
          'name', 'value', 'login_uid')
    eq([entry['login_uid'] for entry in ask(d, 'log') if entry['tag'] == 'fixture'],
       [4100, 4000000000])


def a_database_keeps_its_authors_gaps_and_quiet_rules(t, version):
    expected = unpack(t.dir, version)
    d = checked_daemon(t, 'db')
    same_login_users(d, expected)
    same_gaps(d, expected / 'gaps')
    agree(ask(d, 'history')['versions'],
          json.loads((expected / 'history.json').read_text())['versions'],
          'position', 'login_uid', 'process_group', 'job')
    for top in d.mnt / 'early', d.mnt / 'late':
        for path in top / 'job', top / 'prompt':
            last, = ask(d, 'history', path, '-n', 1)['versions']
            d.coterie('undo', path, '--yes', '--change', last['position'])
        # Three programs in two process groups were one job. Two commands at a prompt were not.
        eq([file.read_text() for file in (top / 'job').iterdir()], ['old\n'] * 3)
        eq((top / 'prompt').read_text(), 'one\n')
    rules_are_quiet(d)
    revert_to_each(d, expected, 'at')
    stop_and_check(d)


def restored_databases_keep_login_users_and_quiet_rules(t, version):
    expected = unpack(t.dir, version)
    coterie('repo', 'init', t.dir / 'imported')
    coterie('repo', 'import', t.dir / 'imported', t.dir / 'stream', '--sync-level', 'none')
    for name, command, manifest in (
            ('backup', ['restore', t.dir / 'tree.backup'], 'portable'),
            ('repo', ['repo', 'restore', t.dir / 'repo', 'latest'], 'leaped'),
            ('stream', ['repo', 'restore', t.dir / 'imported', 'latest'], 'leaped')):
        d = t.daemon(f'from-{name}', start=False)
        coterie(*command, '--db', d.db)
        same_as_archived(d.start().mnt, expected / manifest)
        same_login_users(d, expected)
        rules_are_quiet(d)
        stop_and_check(d)


def positions_and_tokens_of_13_digits_go_on(t, version):
    expected = unpack(t.dir, version)
    d = checked_daemon(t, 'leaped')
    same_as_archived(d.mnt, expected / 'leaped')
    revert_to_each(d, expected, 'leaped')
    token = d.coterie('lock', 'job', '--', 'printenv', 'COTERIE_LOCK_TOKEN').stdout
    assert int(token) > int((expected / 'token').read_text()), token
    stop_and_check(d)


def the_step_to_level_4_is_replayed(t, version):
    expected = unpack(t.dir, version)
    d = checked_daemon(t, 'upgraded')
    same_as_archived(d.mnt, expected / 'upgraded')
    same_gaps(d, expected / 'upgraded-gaps')
    eq(d.status()['feature_level'], 4)
    eq([v.get('login_uid') for v in ask(d, 'history', '-n', 2)['versions']], [None, 4100])
    stop_and_check(d)


def lazy_changes_come_from_the_run_directory(t, version):
    expected = unpack(t.dir, version)
    d = t.daemon('power-cut', db=shutil.copytree(t.dir / 'lazy', t.dir / 'copy') / 'tree.db')
    same_as_archived(d.mnt, expected / 'lazy-on-disk')
    stop_and_check(d)
    d = t.daemon(db=t.dir / 'lazy/tree.db', start=False)
    shutil.copytree(t.dir / 'lazy-run', d.run_dir)
    same_as_archived(d.start().mnt, expected / 'lazy')
    stop_and_check(d)
    d = t.daemon('rebooted', db=d.db)
    same_as_archived(d.mnt, expected / 'lazy')
    stop_and_check(d)


def conflict_records_keep_their_login_users(t, version):
    expected, db = unpack(t.dir, version), t.dir / 'member/tree.db'
    d = as_member(t.daemon(db=db, start=False)).start()
    same_contents(d.mnt, expected / 'member')
    stop_and_check(d)
    d = t.daemon('alone', db=db)
    agree(ask(d, 'conflicts'), json.loads((expected / 'conflicts.json').read_text()),
          'id', 'path', 'bytes', 'uid', 'login_uid')
    for name in '/single', '/converted':
        eq(d.coterie('conflicts', 'show', name, '--content').stdout.split()[-2:], ['old', 'unsent'])
    stop_and_check(d)


def a_history_keeps_more_versions_than_its_limit(t, version):
    expected = unpack(t.dir, version)
    d = checked_daemon(t, 'db')
    compare(d, (expected / 'manifest').read_text())
    same_gaps(d, expected / 'gaps')
    got, wanted = ask(d, 'history'), json.loads((expected / 'history.json').read_text())
    eq(got.get('damaged', []), wanted.get('damaged', []))
    agree(got['versions'], wanted['versions'],
          'position', 'before', 'path', 'change', 'uid', 'program', 'job')
    oldest, text = re.search(r'(\S+) (version.*\n)', (expected / 'gaps').read_text()).groups()
    d.coterie('revert', d.mnt / 'burst', '--to', oldest)
    eq((d.mnt / 'burst').read_text(), text)
    stop_and_check(d)
