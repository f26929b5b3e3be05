"""Backups that go by size and modification time see every change to the database's files."""
import os
import time
from pathlib import Path

from harness import eq, group_options, test
from machine import run
from workload import difference, snapshot

group_options(__name__, tier='quick')


def back_up(image, to):
    """As from a snapshot. The window makes rsync compare nanoseconds, which spares a wait."""
    run('fsfreeze', '--freeze', image.directory)
    try:
        run('rsync', '--archive', '--delete', '--modify-window=-1', image.directory + '/db/', to)
    finally:
        run('fsfreeze', '--unfreeze', image.directory)
    time.sleep(0.02)  # a tick of the kernel's clock


def write_files(d):
    (d.mnt / 'small').write_bytes(os.urandom(100))
    (d.mnt / 'large').write_bytes(os.urandom(100_000))
    d.sync()


def check_backups(t, level, **image_options):
    t.on_coterie()
    image, copy = t.image(level, **image_options), t.dir / (level + '-copy')
    top = Path(image.directory, 'db')
    top.mkdir()
    d = t.daemon(level + '-daemon', db=str(top / 'tree.db'), options=['--sync-level=' + level])
    write_files(d)
    back_up(image, copy)
    for checkpoint in (False, True, False):
        write_files(d)
        d.sync(checkpoint=checkpoint)
        back_up(image, copy)
        eq([file.name for file in top.iterdir()
            if file.is_file() and file.read_bytes() != (copy / file.name).read_bytes()], [],
           'files that the backup has missed')
    wanted = snapshot(d.mnt)
    d.stop()
    restored = t.daemon(level + '-restored', db=str(copy / 'tree.db'))
    eq(difference(snapshot(restored.mnt), wanted), '')


@test(programs=['rsync', 'fsfreeze'])
def a_backup_from_xfs_has_all_changes(t):
    for level in ('none', 'filesystem', 'file'):
        check_backups(t, level, fs='xfs')


@test(programs=['rsync', 'fsfreeze'])
def a_backup_from_ext4_has_all_changes(t):
    check_backups(t, 'filesystem')
    check_backups(t, 'file', mount_options='lazytime')
    check_backups(t, 'none', mount_options='lazytime')
