"""What version 0.4.0 stored opens whole. tests/data/released/README.md describes the files."""
import errno
import json
import os
import shutil
import struct
import subprocess
from pathlib import Path

from daemon import BIN, wait_until
from harness import eq, fails, group_options, test
from machine import own_mounts, run
from released_files import (as_member, compare, complaints_about_notes, coterie,
                            restore_backup_and_dump, restore_repositories, revert_to_each,
                            same_contents, stop_and_check, unpack)

group_options(__name__, tier='quick', labels=['asan-nightly'])

FIXTURE = Path('/run/fixture')
LOCAL = FIXTURE / 'local'


def unpack_in_place(t):
    """Puts the files at the paths where they were written."""
    own_mounts()
    os.environ.pop('COTERIE_SERVICES_DIR', None)
    os.environ['COTERIE_RUN_DIR'] = str(FIXTURE / 'run')
    run('mount', '-n', '-t', 'tmpfs', '-o', 'mode=755', 'tmpfs', '/run')
    FIXTURE.mkdir()
    run('mount', '-n', '--bind', t.dir, FIXTURE)
    expected = unpack(FIXTURE, '0.4.0')
    run('mount', '-n', '--bind', FIXTURE / 'lib', '/var/lib')
    run('mount', '-n', '-t', 'overlay', '-o', f'ro,lowerdir={FIXTURE}/etc:/etc', 'overlay', '/etc')
    # The mark of an exchange names the inode number of the copy, which tar does not keep.
    for mark in list(LOCAL.glob('half/.coterie-work-*/copy-is-*')):
        copy = mark.with_name('copy')
        if (copy / 'mine').exists():  # already exchanged with the original
            copy = LOCAL / 'half/b'
        mark.rename(mark.with_name(f'copy-is-{copy.stat().st_ino}'))
    return expected


def in_the_same_boot(t, name):
    """A daemon for the database `name`, with the run directory and the boot id that it had."""
    own_mounts()
    saved = t.dir / f'{name}-run'
    run('mount', '-n', '--bind', saved / 'boot_id', '/proc/sys/kernel/random/boot_id')
    d = t.daemon(db=t.dir / name / 'tree.db', start=False)
    shutil.copytree(saved, d.run_dir, dirs_exist_ok=True)
    return d


def agree(got, wanted, *keys):
    """Compares two lists of JSON objects by these keys. Later versions may add others."""
    assert wanted
    eq(*([[item.get(key) for key in keys] for item in items] for items in (got, wanted)))


@test
def an_interrupted_installation_is_taken_back(t):
    expected = unpack_in_place(t)
    original, = LOCAL.glob('half/.coterie-work-*/copy/mine')
    inode = original.parent.stat().st_ino
    coterie('service', 'recover')
    same_contents(LOCAL / 'half', expected / 'target-half')
    eq((LOCAL / 'half/b').stat().st_ino, inode)


@test
def the_record_of_a_target_shows_and_discards_local_changes(t):
    expected = unpack_in_place(t)
    agree(json.loads(coterie('service', 'diff', 'web', '--json'))['changes'],
          json.loads((expected / 'local-changes.json').read_text())['changes'], 'path', 'change')
    discard_web()
    same_contents(LOCAL / 'web', expected / 'target-web')


def discard_web():
    shutil.rmtree(LOCAL / 'web/dir')
    (LOCAL / 'web/single').unlink()
    coterie('service', 'discard', 'web')


@test
def rollouts_go_on_from_their_records(t):
    """Only the records know the last good state of web, and that the copy of trial is unproven."""
    expected = unpack_in_place(t)
    coterie('service', 'recover')
    discard_web()
    d = t.daemon(FIXTURE, start=False)
    d.command = lambda: [BIN / 'coteried', '--config', '/etc/coterie/coterie.conf',
                         '--run-dir', d.run_dir, '--log-file', d.log]
    d.start()
    eq(coterie('get', 'acknowledge'), 'local\n')
    for name in 'web/conf', 'shared/certificate':
        (d.mnt / name).write_text('BAD\n')
    with subprocess.Popen([BIN / 'coterie', 'service', 'run']) as runner:
        try:
            wait_until(lambda: 'good' in (d.mnt / 'web/conf').read_text(), 60, 'the revert of web')
            same_contents(d.mnt / 'web', expected / 'good')
            eq((d.mnt / 'shared/certificate').read_text(), 'good\n')
            for name in 'web', 'trial', 'half':
                wait_until(lambda: d.coterie('service', 'wait', name, '--timeout', '20s',
                                             check=False).returncode == 0, 60, name)
        finally:
            runner.terminate()
    eq((FIXTURE / 'reloads').read_text().split(), ['good', 'unproven'])
    eq([(LOCAL / 'half/b' / name).read_text() for name in ('three', 'mine')], ['new\n', 'local\n'])
    same_contents(LOCAL / 'web', expected / 'target-web')
    eq([path.read_text() for path in FIXTURE.glob('lib/**/saved/**/*') if path.is_file()],
       ['local\n'], 'nothing that was installed counts as a local change')
    revert_to_each(d, expected, 'at', ['1.51', '1.81'])
    stop_and_check(d)


@test
def a_database_keeps_its_history(t):
    expected, db = unpack(t.dir, '0.4.0'), t.dir / 'db/tree.db'
    coterie('check', db)
    d = t.daemon(db=db)
    compare(d, (expected / 'manifest').read_text())
    got, wanted = (json.loads(text)['versions'] for text in (
        d.coterie('history', d.mnt, '--json').stdout, (expected / 'history.json').read_text()))
    agree(got, wanted, 'position', 'before', 'change', 'uid', 'program')
    eq([v['path'].removeprefix(str(d.mnt)) for v in got],
       [v['path'].removeprefix(str(FIXTURE / 'mnt')) for v in wanted])
    revert_to_each(d, expected, 'at', ['1.51', '1.81'])
    stop_and_check(d)


@test
def a_database_and_its_log_stay_paired(t):
    expected, db = unpack(t.dir, '0.4.0'), t.dir / 'paired/tree.db'
    for name in 'tree.db', 'tree.db-oplog':
        mixed = shutil.copytree(db.parent, t.dir / f'with-older-{name}')
        shutil.copy(t.dir / 'older' / name, mixed)
        eq(run(BIN / 'coterie', 'check', mixed / 'tree.db', check=False).returncode, 1, name)
    coterie('check', db)
    d = t.daemon(db=db)
    same_contents(d.mnt, expected / 'paired')
    (d.mnt / 'file').write_text('4\n')
    stop_and_check(d)


@test
def a_history_begun_by_earlier_releases_is_whole(t):
    expected, db = unpack(t.dir, '0.4.0'), t.dir / 'upgraded/tree.db'
    coterie('check', db)
    d = t.daemon(db=db)
    positions = sorted(path.name.removeprefix('upgraded-') for path in expected.glob('upgraded-*'))
    eq(len(positions), 6)
    revert_to_each(d, expected, 'upgraded', positions)
    stop_and_check(d)


@test
def a_backup_and_a_dump_are_restored(t):
    restore_backup_and_dump(t, unpack(t.dir, '0.4.0'))


@test
def repositories_and_a_stream_are_restored(t):
    unpack(t.dir, '0.4.0')
    restore_repositories(t.dir, in_repo=2, in_mixed=2)


@test
def an_incomplete_file_stays_marked(t):
    unpack(t.dir, '0.4.0')
    d = in_the_same_boot(t, 'stopped').start()
    fails(errno.EIO, os.rename, d.mnt / 'part.tmp', d.mnt / 'part')
    os.rename(d.mnt / 'whole.tmp', d.mnt / 'whole')
    (d.mnt / 'part.tmp').write_text('again\n')
    os.rename(d.mnt / 'part.tmp', d.mnt / 'part')
    stop_and_check(d)


@test
def a_member_keeps_its_estimates_and_its_lock_holders(t):
    expected = unpack(t.dir, '0.4.0')
    d = as_member(in_the_same_boot(t, 'member')).start()
    same_contents(d.mnt, expected / 'member')
    agree(json.loads(d.coterie('conflicts', '--json').stdout),
          json.loads((expected / 'conflicts.json').read_text()), 'id', 'path', 'estimate')
    for name in '/edited', '/private', '/created':
        eq(d.coterie('conflicts', 'show', name, '--content').stdout, 'loser\n')
    with open(d.mnt / 'lock') as lock:
        holder = subprocess.Popen(['sleep', '600'], stdin=lock)
    stop_and_check(d)
    # The recorded holder is long gone, so the new one takes its slot: start time and both pids.
    slots = bytearray((t.dir / 'member-run/lock-holders').read_bytes())
    struct.pack_into('<QII', slots, 32, 1 << 62, holder.pid, holder.pid)
    (d.run_dir / 'lock-holders').write_bytes(slots)
    d.start()
    locks = json.loads(d.coterie('locks', '--json').stdout)
    eq([lock['pid'] for lock in locks if lock['state'] == 'fenced'], [holder.pid])
    holder.kill()
    holder.wait()
    stop_and_check(d)
    assert (d.run_dir / 'incomplete-files').stat().st_size, 'the lost changes are not reported'
    eq(complaints_about_notes(d), [])
