"""On a full disk every call ends, `status` says so, and the daemon uses the room that it has."""
import errno
import itertools
import os
import shutil
from pathlib import Path

from daemon import wait_until
from filler import leave_free, runaway_writer
from harness import at_least, eq, fails, group_options, test
from machine import run
from workload import difference, snapshot

group_options(__name__, seconds=15)

KIB, MIB = 1 << 10, 1 << 20
SMALL_LOG = ('--log-size', '1M')


def on_disk(t, name='d', reserved=0):
    image = t.image('disk-' + name, size=128 * MIB,
                    mkfs_options=('-m', str(reserved)))
    return t.daemon(name, db=image.directory + '/tree.db', options=SMALL_LOG)


def until_refused(step):
    """Returns the number of steps that succeeded."""
    for count in itertools.count():
        try:
            step(count)
        except OSError as e:
            eq(e.errno, errno.ENOSPC)
            return count


def sync_directory(path):
    fd = os.open(path, os.O_RDONLY)
    try:
        os.fsync(fd)
    finally:
        os.close(fd)


def status_text(d):
    return ' '.join(d.coterie('status', check=False).stdout.split())


def restart_without_reserve(d):
    """As after another program has taken its room."""
    d.stop()
    Path(f'{d.db}-ballast').unlink(missing_ok=True)
    filler = leave_free(d.db.parent)
    d.start()
    return filler


@test
def deleting_works_or_fails_also_after_restarts(t):
    d = on_disk(t)
    for i in range(100):
        (d.mnt / f'old{i}').touch()
    restart_without_reserve(d)

    def delete(i):
        (d.mnt / f'old{i}').unlink()
        sync_directory(d.mnt)

    with runaway_writer(d.db.parent):
        until_refused(lambda i: (d.mnt / str(i)).write_bytes(os.urandom(2900)))
        assert 'or delete files in the tree' in status_text(d), status_text(d)
        deleted = until_refused(delete)
        at_least(deleted, 14, 'deletions in the 16 pages that are kept for them')
        eq((d.mnt / f'old{deleted}').exists(), True)
        sync_directory(d.mnt)
        assert 'free some space outside the tree' in status_text(d), status_text(d)
        wanted = snapshot(d.mnt)
        for end in (d.kill, d.stop):
            end()
            d.start()
            fails(errno.ENOSPC, delete, deleted)
            eq(difference(snapshot(d.mnt), wanted), '')
    d.coterie('status', '--wait', '60s')
    delete(deleted)
    d.stop()
    eq(d.check().returncode, 0)


@test
def status_advises_to_free_space(t):
    d = on_disk(t)
    assert 'nothing to do' in status_text(d), status_text(d)
    leave_free(d.db.parent)
    eq(d.status()['store']['reserve_missing'], False)
    assert 'is nearly full: free some space' in status_text(d), status_text(d)
    filler = restart_without_reserve(d)
    eq((d.status()['writable'], d.status()['store']['reserve_missing']), (True, True))
    assert 'its reserve is used up; free some space' in status_text(d), status_text(d)
    os.unlink(filler)
    wait_until(lambda: 'nothing to do' in status_text(d), 60, 'a status without advice')


@test
def reserved_blocks_count_if_the_kernel_gives_them(t):
    """A third of the disk is reserved, and all the rest is used."""
    for name, owner in ('root', 0), ('other', 65534):
        d = on_disk(t, name, reserved=33)
        for _ in range(5):
            (d.mnt / 'edited').write_bytes(os.urandom(100 * KIB))
        d.sync(checkpoint=True)
        with open(d.db.parent / 'spool', 'wb') as f:
            os.posix_fallocate(f.fileno(), 0, shutil.disk_usage(d.db.parent).free + MIB)
        run('mount', '-o', f'remount,resuid={owner}', d.db.parent)
        if owner != 0:
            fails(errno.ENOSPC, (d.mnt / 'new').write_bytes, os.urandom(4 * MIB))
            continue
        (d.mnt / 'new').write_bytes(os.urandom(4 * MIB))
        d.sync(checkpoint=True)
        eq(d.counters()['history_pruned_by_size'], 0, name)


@test
def the_kernels_own_clusters_are_no_room(t):
    """With bigalloc, each of them has many blocks."""
    image = t.image(size=4096 * MIB, mkfs_options=('-b', '4096', '-O', 'bigalloc', '-C', '65536'))
    d = t.daemon(db=image.directory + '/tree.db', options=SMALL_LOG)
    for _ in range(5):
        (d.mnt / 'edited').write_bytes(os.urandom(100 * KIB))
    d.sync(checkpoint=True)
    leave_free(d.db.parent)
    fails(errno.ENOSPC, (d.mnt / 'new').write_bytes, os.urandom(12 * MIB))
    eq(d.counters()['history_pruned_by_size'], 0, 'versions that were pruned in vain')


@test
def a_start_fills_the_holes_of_a_sparse_copy(t):
    d = on_disk(t)
    (d.mnt / 'status').write_text('in the log')
    d.sync()
    d.kill()
    log = Path(f'{d.db}-oplog')
    run('fallocate', '--dig-holes', log)
    at_least(log.stat().st_size - log.stat().st_blocks * 512, MIB // 2, 'bytes in holes')
    d.start()
    eq((d.mnt / 'status').read_text(), 'in the log')
    at_least(log.stat().st_blocks * 512, log.stat().st_size, 'allocated bytes')
    leave_free(d.db.parent)
    for _ in range(50):
        (d.mnt / 'status').write_bytes(os.urandom(900))
        sync_directory(d.mnt)
    eq((d.counters()['checkpoints'], d.counters()['store_errors']), (0, 0))
