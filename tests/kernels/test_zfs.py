"""The database on OpenZFS: the kill and full-disk tests of tests/mount, power cuts, and bytes."""
import contextlib
import os
from functools import partial

import test_crash
import test_disk
import test_full
import zfs_bytes
from daemon import BIN, wait_until
from filler import checkpoint_within
from harness import Context, at_most, eq, test
from pool import Pool, commit_timer
from wearing import Wear, texts
from workload import difference, snapshot

KIB, MIB = 1 << 10, 1 << 20
PATIENCE = 100  # seconds; ZFS frees blocks only at a later commit


def pool(t, name='pool', size=1 << 30, properties=(), **_):
    """Has about `size` bytes for files: ZFS keeps half of a small pool, up to 128 MiB."""
    t.images.append(Pool(t.dir / name, size + min(size, 128 * MIB) + 32 * MIB, properties))
    return t.images[-1]


def on_pools(t):
    t.image = partial(pool, t)
    return t


@test
def doctor_advises_rarer_commits(t):
    d = t.daemon(db=pool(t).directory + '/tree.db')
    for frequent in (True, False):
        with commit_timer(frequent):
            said = d.coterie('doctor', check=False).stdout
        eq(('is on ZFS' in said, 'zfs_txg_timeout=60' in said), (True, frequent), said)


@test
def wear_guesses_no_device_and_advises_rarer_commits(t):
    d = t.daemon(db=pool(t).directory + '/tree.db')
    for frequent in (True, False):
        with commit_timer(frequent):
            wear = Wear(BIN / 'coterie', 'wear', d.mnt, '--json')
            (d.mnt / 'file').write_bytes(os.urandom(8 * KIB))
            report = wear.report()
        eq((report['device']['bytes_per_day'], report['device']['filesystem']), (None, 'zfs'))
        eq(list(texts(report['advice'])), ['zfs_txg_timeout'] * frequent, report)


@test
def kill_at_any_moment_loses_nothing(t):
    t.daemon = partial(Context.daemon, t, db=pool(t).directory + '/tree.db')
    test_crash.kill_at_any_moment_loses_nothing(t)


@test
def full_by_its_own_content(t):
    test_disk.full_by_its_own_content(on_pools(t), PATIENCE)


@test
def full_by_others(t):
    test_disk.full_by_others(on_pools(t), PATIENCE)


@test
def kill_on_a_full_disk(t):
    test_disk.kill_on_a_full_disk(on_pools(t), PATIENCE)


@test
def filled_and_freed_by_others(t):
    cases = [(level, 'buffered', 'zfs', 48) for level in ('filesystem', 'file')]
    test_disk.filled_and_freed_by_others(on_pools(t), cases)


@test
def filled_and_emptied_by_the_database(t):
    test_full.btrfs_filled_by_the_database(on_pools(t), PATIENCE)


@test
def a_pool_that_is_briefly_full_keeps_its_history(t):
    disk = pool(t, size=64 * MIB)
    d = t.daemon(db=disk.directory + '/tree.db', options=['--commit-interval', '100ms'])
    for i in range(60):
        (d.mnt / str(i % 12)).write_bytes(os.urandom((100, 3000, 100000)[i % 3]))
    d.sync(checkpoint=True)
    filler = test_disk.Filler(disk.directory + '/filler', 'buffered')
    filler.start()
    for i in range(10000):
        with contextlib.suppress(OSError):
            test_disk.write(d.mnt / f'status{i}', os.urandom(900))
        d.coterie('sync', '--checkpoint', check=False)
        if d.log.read_text().count('is full: releasing') >= 2:
            break
    filler.stop()
    wait_until(lambda: test_disk.goes_on(d.mnt, 900), PATIENCE, 'room for a write')
    checkpoint_within(d, PATIENCE)
    eq('is full: releasing' in d.log.read_text(), True, 'the pool was full')
    eq(d.counters()['history_pruned_by_size'], 0)


@test
def a_power_cut_keeps_what_was_synced(t):
    """Without commits, all of it must come from the intent log. Later rounds reuse our log."""
    with commit_timer(False):
        disk = pool(t)
        d = t.daemon(db=disk.directory + '/tree.db')
        for count in (60, 50, 40, 3):
            d.sync(checkpoint=True)
            for i in range(count):
                test_disk.write(d.mnt / f'f{i % 9}', os.urandom((100, 3000, 900, 50000)[i % 4]))
            wanted = snapshot(d.mnt)
            d.kill()
            disk.power_cut()
            d.start()
            eq(difference(snapshot(d.mnt), wanted), '')
        d.stop()
        eq(d.check().returncode, 0)


@test(timeout=120)
def the_profile_writes_a_frame_once(t):
    """With one commit each. The intent log would add the frame again, and old frames a record."""
    with commit_timer(False), contextlib.closing(
            zfs_bytes.Proxmox(pool(t), BIN / 'coteried-pmxcfs')) as profile:
        zfs_bytes.fill_once(profile)
        for kib, bound in (1, 400), (128, 740):
            profile.checkpoint()
            before = profile.written()
            for _ in range(8):
                profile.host.edit(lambda n=kib: profile.update('edited', os.urandom(n * KIB)))
                after = profile.written()
            t.note(f'{(after - before) / 8 / KIB:.0f} KiB per edit of {kib} KiB')
            at_most((after - before) / 8 / KIB, bound, f'KiB per edit of {kib} KiB')


@test
def small_writes_stay_small(t):
    """A page in the intent log for each of the three operations would be 12 KiB by itself."""
    with commit_timer(False):
        coterie = zfs_bytes.Coterie(pool(t), BIN, timers=False)
        t.daemons.append(coterie.daemon)
        zfs_bytes.age(coterie)
        before = coterie.written()
        for _ in range(100):
            coterie.update('status', os.urandom(KIB))
        coterie.flush()
        cost = (coterie.written() - before) / 100 / KIB
        coterie.close()
    t.note(f'{cost:.1f} KiB per replace')
    at_most(cost, 12, 'KiB per replace')
