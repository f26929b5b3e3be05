"""Nearly full and full filesystems below the database."""
import contextlib
import errno
import os
import sqlite3

from daemon import wait_until
from filler import checkpoint_within, leave_free, release
from harness import at_least, at_most, eq, fails, group_options, test, volume
from machine import syncfs
from workload import difference, snapshot

group_options(__name__, long=True)

KIB, MIB = 1 << 10, 1 << 20
LONG = volume(False, True)


def fits(path, data, chunk=MIB):
    """Writes and syncs a file. Returns False on ENOSPC."""
    try:
        with open(path, 'wb', buffering=0) as f:
            done = 0
            while done < len(data):
                done += f.write(data[done:done + chunk])
            os.fsync(f.fileno())
    except OSError as e:
        eq(e.errno, errno.ENOSPC)
        return False
    return True


def survives_a_kill(d):
    d.sync()
    wanted = snapshot(d.mnt)
    d.kill()
    d.start()
    eq(difference(snapshot(d.mnt), wanted), '')
    d.stop()
    done = d.check()
    eq(done.returncode, 0, done.stdout + done.stderr)


@test(timeout=560)
def sweep_free_space_and_write_sizes(t):
    """Each write succeeds or gets ENOSPC, and leaves no reservation behind."""
    t.on_coterie()
    data = os.urandom(6000000)
    for free in range(0, 7000, 116) if LONG else (0, 40, 300, 1000):
        image = t.image('disk%d' % free, size=24 * MIB, mkfs_options=('-m', '0'))
        d = t.daemon('d%d' % free, db=image.directory + '/tree.db', options=['--log-size', '1M'])
        filler = leave_free(image.directory, free * KIB)
        eq(fits(d.mnt / 'small', data[:2000], 100), True, 'a small file needs only the log')
        for chunk in (8192, 1000, 4095, 4096, 4097, 65537, MIB):
            for size in (len(data), 3500, 70000):
                case = '%d KiB free, %d bytes in writes of %d' % (free, size, chunk)
                whole = fits(d.mnt / 'file', data[:size], chunk)
                stored = (d.mnt / 'file').read_bytes()
                eq(stored == data[:size if whole else len(stored)], True, case)
                if abs(size - free * KIB) > 150 * KIB:
                    eq(whole, size < free * KIB, case)
                os.unlink(d.mnt / 'file')
                d.sync(checkpoint=True)
                if not os.path.exists(str(d.db) + '-ballast'):  # the checkpoint grew the database
                    release(filler, 32 * KIB)
                    free += 32
                wait_until(lambda: fits(d.mnt / 'file', b''), 100, case)
        os.unlink(filler)
        wait_until(lambda: fits(d.mnt / 'file', data), 100, 'space for a write')
        survives_a_kill(d)
        image.close()


@test(timeout=280)
def start_on_a_full_btrfs(t):
    """Without a ballast to give up, the daemon serves reads and resumes when space returns."""
    t.on_coterie()
    for end in ('stop', 'kill'):
        image = t.image('disk-' + end, size=128 * MIB, fs='btrfs')
        d = t.daemon(end, db=image.directory + '/tree.db', options=['--log-size', '1M'])
        for i in range(10):
            eq(fits(d.mnt / ('f%d' % i), os.urandom(300 * i)), True)
        eq(fits(d.mnt / 'large', os.urandom(8 * MIB)), True)
        wanted = snapshot(d.mnt)
        for _ in range(10):  # a start may free unused extents
            getattr(d, end)()
            d.db.with_name('tree.db-ballast').unlink(missing_ok=True)
            filler = leave_free(image.directory)
            d.start()
            eq(difference(snapshot(d.mnt), wanted), '')
            status = d.status()  # once: btrfs may find room at any moment
            if 'is full' in status['reason']:
                break
        eq('is full' in status['reason'], True, status['reason'])
        getattr(d, end)()
        d.start()
        eq(difference(snapshot(d.mnt), wanted), '')
        os.unlink(filler)
        syncfs(image.directory)
        wait_until(lambda: d.status()['primary'], 100, 'a writable node')
        wait_until(lambda: fits(d.mnt / 'new', os.urandom(MIB)), 100, 'space for a write')
        survives_a_kill(d)


@test(timeout=280)
def deleting_files_restores_the_ballast(t):
    """Every second file is deleted, so the free extents are not at the end of the content file."""
    t.on_coterie()
    for fs, size in (('ext4', 48), ('btrfs', 128)):
        image = t.image('disk-' + fs, size=size * MIB, fs=fs)
        d = t.daemon(fs, db=image.directory + '/tree.db', options=['--log-size', '4M'])
        count = 0
        while fits(d.mnt / ('f%d' % count), os.urandom(1000000)):
            count += 1
        at_least(count, 20, 'files written')
        d.stop()
        d.db.with_name('tree.db-ballast').unlink(missing_ok=True)
        leave_free(image.directory, 2 * MIB)
        d.start()
        eq(fits(d.mnt / 'new', b'x'), True, 'a small write without a ballast')
        eq(fits(d.mnt / 'new', os.urandom(2 * MIB)), False, 'a large one')
        for i in range(0, count, 2):
            os.unlink(d.mnt / ('f%d' % i))
        wait_until(lambda: fits(d.mnt / 'new', os.urandom(2 * MIB)), 60, 'space on ' + fs)
        d.coterie('set', 'history=off', '--yes')  # nothing is pruned for the ballast
        d.sync(checkpoint=True)
        wait_until(lambda: fits(d.mnt / 'small', b'x') and os.path.exists(f'{d.db}-ballast'), 60,
                   'more space on ' + fs)
        at_least(os.stat(str(d.db) + '-ballast').st_blocks * 512, 4 * MIB, 'bytes of ballast')
        survives_a_kill(d)


@test
def accepted_writes_outlast_the_ballast(t):
    """Checkpoints use up the ballast's room between write(2) and close(2)."""
    t.on_coterie()
    image = t.image(size=24 * MIB, mkfs_options=('-m', '0'))
    d = t.daemon(db=image.directory + '/tree.db', options=['--log-size', '1M', '--gather-time=60s'])
    wanted = {d.mnt / 'small': b'text', d.mnt / 'large': os.urandom(700 * KIB)}
    files = {path: open(path, 'wb', buffering=0) for path in wanted}
    for path, data in wanted.items():
        eq(files[path].write(data), len(data))
    filler = leave_free(image.directory, 0)

    def fill():  # without a sync, which would send the gathered writes
        for i in range(100000):
            (d.mnt / ('f%d' % i)).write_bytes(os.urandom(900))
    fails(errno.ENOSPC, fill)
    for f in files.values():
        f.close()
    os.unlink(filler)
    survives_a_kill(d)
    d.start()
    eq({path: path.read_bytes() for path in wanted} == wanted, True)


@test(timeout=280)
def deleting_packed_files_makes_room(t):
    """Every second file is deleted, which leaves few blocks of the content file without content."""
    t.on_coterie()
    for size in (1500, 5000):
        image = t.image('disk%d' % size, size=24 * MIB, mkfs_options=('-m', '0'))
        d = t.daemon('d%d' % size, db=image.directory + '/tree.db', options=['--log-size', '1M'])
        count = 4 * MIB // size
        for i in range(count):
            (d.mnt / ('f%d' % i)).write_bytes(os.urandom(size))
        d.sync(checkpoint=True)
        leave_free(image.directory)
        written = 0
        while fits(d.mnt / ('more%d' % written), os.urandom(200000)):
            written += 1
        for i in range(0, count, 2):
            os.unlink(d.mnt / ('f%d' % i))
        wait_until(lambda: fits(d.mnt / 'new', os.urandom(MIB)), 60, 'space from %d bytes' % size)
        survives_a_kill(d)


@test(timeout=280)
def pruning_that_must_grow_the_database_gets_the_room_of_the_ballast(t):
    """The database has no unused page, and pruning 1,000 scattered versions needs one."""
    t.on_coterie()
    image = t.image(size=24 * MIB, mkfs_options=('-m', '0'))
    d = t.daemon(db=image.directory + '/tree.db', options=['--log-size', '1M'])
    for i in range(2000):
        (d.mnt / ('f%d' % i)).write_bytes(os.urandom(1500))
    d.sync(checkpoint=True)
    for i in range(0, 2000, 2):
        os.unlink(d.mnt / ('f%d' % i))
    d.stop()
    with contextlib.closing(sqlite3.connect(d.db)) as db:
        db.execute('VACUUM')
    d.start()
    d.sync(checkpoint=True)
    with open(d.mnt / 'new', 'wb', buffering=0) as f:
        leave_free(image.directory)
        eq(os.path.exists(f'{d.db}-ballast'), True)

        def fill():
            for _ in range(100):
                f.write(os.urandom(64 * KIB))
                os.fsync(f.fileno())
        fails(errno.ENOSPC, fill)
    left = d.coterie('history', d.mnt).stdout.count(' deleted\n')
    at_most(left, 200, 'of 1000 old versions')  # the last ones cannot make room for a write
    survives_a_kill(d)


@test(timeout=560)
def btrfs_filled_by_the_database(t, patience=0):
    """Filled and emptied repeatedly, with default settings, and killed while it is full."""
    t.on_coterie()
    image = t.image(size=128 * MIB, fs='btrfs')
    d = t.daemon(db=image.directory + '/tree.db')
    for size in (3000, 1000000, 300000, 20000, 3000, 5000000, 70000) if LONG else (1000000, 300000):
        count = 0
        while fits(d.mnt / ('f%d' % count), os.urandom(size)):
            count += 1
        at_least(count * size, 4 * MIB, 'bytes in files of %d' % size)
        wanted = snapshot(d.mnt)
        d.kill()
        d.start()
        eq(difference(snapshot(d.mnt), wanted), '')
        wait_until(lambda: d.status()['primary'], 60, 'a writable node')
        for name in os.listdir(d.mnt):
            os.unlink(d.mnt / name)
        checkpoint_within(d, patience)
        wait_until(lambda: fits(d.mnt / 'new', os.urandom(2 * MIB)), 60, 'space for a write')
    survives_a_kill(d)


@test(timeout=100)
def history_leaves_the_room_of_the_ballast(t):
    """On btrfs, nothing could be deleted or pruned any more once old contents had taken it."""
    t.on_coterie()
    image = t.image(size=24 * MIB, mkfs_options=('-m', '0'))
    d = t.daemon(db=image.directory + '/tree.db', options=['--log-size', '4M'])
    for i in range(1000):
        (d.mnt / ('f%d' % i)).write_bytes(os.urandom(900))
    d.stop()
    d.db.with_name('tree.db-ballast').unlink()
    leave_free(image.directory, MIB)
    d.start()
    content = d.db.with_name('tree.db-content')
    before = content.stat().st_blocks
    for i in range(500):
        os.unlink(d.mnt / ('f%d' % i))
    d.sync(checkpoint=True)
    at_most(content.stat().st_blocks, before, 'sectors of content')
    survives_a_kill(d)


@test
def ballast_without_fallocate(t):
    """ext4 without extents has no fallocate(2)."""
    t.on_coterie()
    image = t.image(size=24 * MIB, mkfs_options=('-O', '^extent,^64bit'))
    d = t.daemon(db=image.directory + '/tree.db', options=['--log-size', '2M'])
    at_least(os.stat(str(d.db) + '-ballast').st_blocks * 512, 2 * MIB, 'bytes of ballast')
