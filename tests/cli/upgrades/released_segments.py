"""Checks of what releases have stored since 0.10.0, for test_released.py: histories with segments,
forgotten paths and handed-over directories, and restored databases."""
import os
import shutil
import subprocess
from functools import partial

from daemon import BIN, wait_until
from harness import eq
from released_files import (ask, cksum, coterie, lease_token, same_as_archived, same_settings,
                            same_shown, same_versions, stop_and_check, unpack)

USER, GROUP = 4242, 4243  # who owns the handed-over directories; the control group


def open_database(t, name):
    for directory in t.dir, *t.dir.parents:
        directory.chmod(directory.stat().st_mode | 0o111)
    shutil.copy(BIN / 'coterie', t.dir)  # where the user can run it
    coterie('check', t.dir / name / 'tree.db')
    return t.daemon(db=t.dir / name / 'tree.db', options=[f'--control-group={GROUP}'])


def run_as(t, d, uid, *words, check=True, content=b''):
    """As d.coterie, but for any member of the control group, and the output may be binary."""
    done = subprocess.run([t.dir / 'coterie', '--run-dir', d.run_dir, *words], input=content,
                          capture_output=True, user=uid, group=uid, extra_groups=[GROUP])
    assert done.returncode == 0 or not check, done
    done.stdout = os.fsdecode(done.stdout)
    return done


def same_past(t, d, expected, name):
    for uid, prefix in (0, name), (USER, 'db-user'):
        same_versions(partial(run_as, t, d, uid), d.mnt, expected / f'{prefix}-versions', top='')
        same_shown(partial(run_as, t, d, uid), d.mnt, expected / f'{prefix}-shown')


def grants_a_higher_token(d, expected):
    token, granted = lease_token(d.coterie), int((expected / 'db-token').read_text())
    assert token > granted, (token, granted)


def a_database_keeps_its_segments_and_handed_over_directories(t, version):
    expected = unpack(t.dir, version)
    d = open_database(t, 'db')
    same_as_archived(d.mnt, expected / 'db-files')
    same_settings(d.coterie, expected / 'db-settings')
    same_past(t, d, expected, 'db')
    grants_a_higher_token(d, expected)
    stop_and_check(d)
    d.start().coterie('scrub')
    same_past(t, d, expected, 'db')

    lines = (expected / 'db-shown').read_text().splitlines()
    path, at, content = [line for line in lines if line.startswith('health/')][-1].split(' ', 2)
    d.coterie('revert', d.mnt / path, '--to', at)
    eq(cksum((d.mnt / path).read_text()), content)
    as_user = partial(run_as, t, d, USER)
    as_user('put', d.mnt / 'blog/index', content=b'new\n')
    # Only the last save. A caller from another job would get the last two as one change.
    as_user('undo', d.mnt / 'shop/public', '--from', '1.10196', '--to', '1.10202', '--yes')
    eq([(d.mnt / top / 'index').read_text() for top in ('blog', 'shop/public')],
       ['new\n', 'checkpointed\n'])
    assert as_user('put', d.mnt / 'shop/key', content=b'new\n', check=False).returncode > 0
    d.coterie('history', 'forget', d.mnt / 'health', '--all')
    eq(ask(d, 'history', d.mnt / 'health')['versions'], [])
    stop_and_check(d)


def a_forgotten_path_is_erased_at_the_start(t, version):
    def files_with_the_secret():
        return subprocess.run(['grep', '-lrs', 'pending-password', t.dir / 'pending'],
                              stdout=subprocess.PIPE).stdout.split()

    expected = unpack(t.dir, version)
    assert files_with_the_secret()
    d = open_database(t, 'pending')
    wait_until(lambda: not files_with_the_secret(), 100, 'the erasure')
    same_as_archived(d.mnt, expected / 'db-files')
    same_past(t, d, expected, 'pending')
    stop_and_check(d)
    eq(files_with_the_secret(), [])


def restored_databases_grant_higher_tokens(t, version):
    """The release has restored the first two, and has started the second without a change."""
    expected = unpack(t.dir, version)
    for name, command in (('backup', ['restore', t.dir / 'tree.backup']),
                          ('latest', ['repo', 'restore', t.dir / 'repo', 'latest'])):
        (t.dir / name).mkdir()
        coterie(*command, '--db', t.dir / name / 'tree.db')
    for name in 'restored', 'marked', 'backup', 'latest':
        d = t.daemon(f'on-{name}', db=t.dir / name / 'tree.db')
        same_as_archived(d.mnt, expected / 'db-files')
        same_settings(d.coterie, expected / 'db-settings')
        grants_a_higher_token(d, expected)
        stop_and_check(d)


def the_backup_of_a_discarded_tree_is_restored(t, version):
    expected, d = unpack(t.dir, version), t.daemon(start=False)
    backup, = t.dir.glob('pair/1/tree.db-discarded/*.backup')
    coterie('restore', backup, '--db', d.db)
    same_as_archived(d.start().mnt, expected / 'pair-discarded')
    stop_and_check(d)
