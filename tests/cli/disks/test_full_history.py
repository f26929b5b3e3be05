"""What a full disk may cost: old versions only where that helps, and small writes last."""
import contextlib
import errno
import itertools
import os
import shutil
import sys
from pathlib import Path
from subprocess import CalledProcessError

from daemon import wait_until
from filler import leave_free, runaway_writer
from harness import at_least, at_most, eq, fails, group_options, test, volume
from history_queries import now, shown
from machine import syncfs
from released_files import same_as_archived, unpack
from workload import difference, snapshot

sys.path.append(str(Path(__file__).resolve().parents[2] / 'amplification'))

from proxmox_idle import Pattern  # noqa: E402

group_options(__name__, seconds=130, long=True)

KIB, MIB = 1 << 10, 1 << 20
SMALL_LOG = ('--log-size', '1M')
# The short run has an eighth of the heartbeats, and an eighth of the log.
HOUR, HEARTBEAT_LOG = volume((450, ('--log-size', '2M')), (3600, ()))


def on_disk(t, fs='ext4', options=(), name='', start=True):
    """The filesystem has about 100 MiB of room."""
    size = {'ext4': 128, 'xfs': 320, 'btrfs': 192}[fs] * MIB
    image = t.image(f'disk-{fs}{name}', size=size, fs=fs,
                    mkfs_options=('-m', '0') if fs == 'ext4' else ())
    return t.daemon(fs + name, db=image.directory + '/tree.db', options=options, start=start)


def ballast(d):
    return Path(f'{d.db}-ballast')


def pruned(d):
    return d.counters()['history_pruned_by_size']


def fits(path, data):
    try:
        path.write_bytes(data)
    except OSError as e:
        eq(e.errno, errno.ENOSPC)
        return False
    return True


def edit(d, sizes=(300,) * 8 + (400 * KIB,) * 4, rounds=10):
    """Returns a function that counts how many of the old contents are left."""
    old = []
    (d.mnt / 'old').mkdir()
    for _ in range(rounds):
        contents = {d.mnt / 'old' / str(i): os.urandom(size) for i, size in enumerate(sizes)}
        for path, data in contents.items():
            path.write_bytes(data)
        old += [(path, now(d), data) for path, data in contents.items()]
    d.sync(checkpoint=True)

    def left():
        found = 0
        for path, at, data in old[:-len(sizes)]:
            with contextlib.suppress(CalledProcessError):
                found += shown(d, path, at) == data
        return found
    return left


def restart_without_room(d, free=0):
    """As after another program has taken the room of the ballast."""
    size = Path(f'{d.db}-oplog').stat().st_size
    for room in (size - 64 * KIB, free):  # the first start returns the free units for the ballast
        if d.alive():
            d.stop()
        ballast(d).unlink(missing_ok=True)
        filler = leave_free(d.db.parent, room)
        d.start()
    return filler


def directory_of(d, files):
    top = d.mnt / 'release'
    top.mkdir()
    for i in range(files):
        (top / str(i)).touch()
    return top


def rename_often(top, times):
    """Each rename makes two versions per file."""
    for i in range(times):
        top = top.rename(top.with_name(f'release{i}'))
    return top


def tiny_versions(d, renames):
    return rename_often(directory_of(d, 1000), renames)


def is_sound(d):
    wanted = snapshot(d.mnt)
    d.kill()
    d.start()
    eq(difference(snapshot(d.mnt), wanted), '')
    d.stop()
    eq(d.check().returncode, 0)


def hole_map(d):
    """Whether each block of the database is a hole."""
    with open(d.db, 'rb', buffering=0) as f:
        size = os.fstat(f.fileno()).st_size
        return [f.seek(at, os.SEEK_HOLE) == at for at in range(0, size, 4 * KIB)]


def has_holes(d):
    return any(hole_map(d))


def count_punched(before, after):
    """SQLite itself never writes a page that one transaction both adds and frees."""
    return sum(is_hole and not was_hole for was_hole, is_hole in zip(before, after))


@test(timeout=280)
def a_runaway_writer_gets_no_history(t):
    for fs in ('ext4', 'xfs', 'btrfs'):
        d = on_disk(t, fs)
        left = edit(d)
        with runaway_writer(d.db.parent):
            for i in range(0 if fs == 'btrfs' else 30):  # there, even the log needs room
                (d.mnt / f'status{i}').write_bytes(os.urandom(900))
                d.coterie('sync', '--checkpoint', check=False)
            if fs == 'btrfs':
                d.kill()
                d.start()
        d.coterie('status', '--wait', '60s')
        wait_until(lambda: fits(d.mnt / 'new', os.urandom(MIB)), 60, 'room for a write')
        d.sync(checkpoint=True)
        at_least(left(), 100, 'of 108 versions on ' + fs)
        is_sound(d)


def heartbeats(d, seconds):
    for second in seconds:
        Pattern(ha=True, edits=True).update(d.mnt, second)


@test(timeout=560)
def hours_of_heartbeats(t):
    for fs in ('ext4', 'xfs'):
        d = on_disk(t, fs, HEARTBEAT_LOG)
        Pattern(ha=True, edits=True).prepare(d.mnt)
        left = edit(d)
        with runaway_writer(d.db.parent):
            heartbeats(d, range(3 * HOUR))
            eq(d.status()['writable'], True)
        d.sync(checkpoint=True)
        at_least(left(), 100, 'of 108 versions on ' + fs)
        is_sound(d)


@test(timeout=560)
def heartbeats_go_on_after_a_reboot(t):
    for fs, end in ('ext4', 'stop'), ('xfs', 'kill'):
        d = on_disk(t, fs, HEARTBEAT_LOG)
        Pattern(ha=True, edits=True).prepare(d.mnt)
        left = edit(d)
        with runaway_writer(d.db.parent):
            for hour in range(3):
                heartbeats(d, range(hour * HOUR, (hour + 1) * HOUR))
                wanted = snapshot(d.mnt)
                getattr(d, end)()
                d.start()
                eq(difference(snapshot(d.mnt), wanted), '')
            heartbeats(d, range(HOUR // 6))
        d.sync(checkpoint=True)
        at_least(left(), 100, 'of 108 versions on ' + fs)
        is_sound(d)


@test(timeout=280)
def status_says_when_the_log_has_no_room(t):
    """Until then, writes go on, and their versions displace no others."""
    d = on_disk(t)
    left = edit(d)
    with runaway_writer(d.db.parent):
        count = 0
        while all(fits(d.mnt / name, os.urandom(900)) for name in (str(count), 'status')):
            count += 1
        at_least(count, 4000, 'pairs of small writes')
        status = d.status()
        eq((status['writable'], 'is full' in status['reason']), (False, True), status['reason'])
        assert 'writable' not in d.coterie('status', check=False).stdout
        assert 'coterie_writable 0' in (d.mnt / '.coterie/metrics').read_text()
        for i in range(1000):
            (d.mnt / str(i)).unlink()
    d.coterie('status', '--wait', '60s')  # without a write
    (d.mnt / 'new').write_bytes(os.urandom(MIB))
    d.sync(checkpoint=True)
    at_least(left(), 100, 'of 108 versions')
    is_sound(d)


@test
def nothing_is_pruned_for_the_reserve(t):
    d = on_disk(t)
    edit(d, (MIB,) * 4)
    restart_without_room(d, 14 * MIB)
    for i in range(20):
        (d.mnt / str(i)).write_bytes(os.urandom((900, 8 * KIB)[i % 2]))
        d.sync(checkpoint=True)
    eq((pruned(d), ballast(d).exists(), d.status()['writable']), (0, False, True))


@test
def small_writes_prune_nothing(t):
    d = on_disk(t)
    edit(d)
    restart_without_room(d)
    for i in range(100):
        (d.mnt / 'status').write_bytes(os.urandom(2700))
    eq((pruned(d), d.counters()['checkpoints']), (0, 0))


@test
def large_writes_and_pruning_leave_the_reserve(t):
    d = on_disk(t)
    edit(d, (MIB,) * 2)
    os.truncate(f'{d.db}-journal', 0)  # pruning would need the ballast's room
    leave_free(d.db.parent)
    fails(errno.ENOSPC, (d.mnt / 'large').write_bytes, os.urandom(30 * MIB))
    eq((pruned(d), ballast(d).exists()), (0, True))


@test
def scattered_free_units_are_used_before_the_room_of_the_reserve(t):
    """Otherwise each write would reserve the same free units, and then grow the file."""
    d = on_disk(t)
    d.coterie('set', 'history=off', '--yes')
    for i in range(300):
        (d.mnt / str(i)).write_bytes(os.urandom(72 * KIB))
    restart_without_room(d, 14 * MIB)
    for i in range(0, 300, 20):
        (d.mnt / str(i)).unlink()
    d.sync(checkpoint=True)
    for count in itertools.count():
        if not fits(d.mnt / f'new{count}', os.urandom(300 * KIB)):
            break
    at_least(shutil.disk_usage(d.db.parent).free, 10 * MIB, 'free bytes')
    is_sound(d)


@test
def a_checkpoint_prunes_what_it_needs(t):
    """Nobody takes the room that is returned."""
    for name, sizes, rounds in ('large', (200 * KIB,) * 10, 10), ('tiny', (400,) * 200, 10):
        d = on_disk(t, name=name)
        edit(d, sizes, rounds)
        restart_without_room(d)
        for i in range(100):
            (d.mnt / str(i)).write_bytes(os.urandom(500))
        d.sync(checkpoint=True)
        at_least(pruned(d), 1, 'versions')
        at_most(pruned(d), len(sizes) * rounds // 3, name + ' versions')
        is_sound(d)


@test
def a_checkpoint_that_cannot_fit_prunes_nothing(t):
    d = on_disk(t)
    left = edit(d, (300, 5000) * 5, 5)
    filler = restart_without_room(d)
    for i in range(400):
        (d.mnt / str(i)).write_bytes(os.urandom(2000))
    for _ in range(3):
        eq(d.coterie('sync', '--checkpoint', check=False).returncode, 1)
    for i in range(0, 10, 2):
        (d.mnt / 'old' / str(i)).write_bytes(b'edited')
    os.unlink(filler)
    d.sync(checkpoint=True)
    eq((pruned(d), left()), (0, 40))


@test
def a_failed_checkpoint_keeps_the_new_versions(t):
    d = on_disk(t, options=SMALL_LOG)
    old = os.urandom(900)
    (d.mnt / 'conf').write_bytes(old)
    filler = restart_without_room(d)
    before = now(d)
    for i in range(20):
        (d.mnt / str(i)).write_bytes(os.urandom(2000))
    (d.mnt / 'conf').write_text('bad')
    eq(d.coterie('sync', '--checkpoint', check=False).returncode, 1)
    os.unlink(filler)
    d.sync(checkpoint=True)
    eq(shown(d, d.mnt / 'conf', before), old)


@test(timeout=280)
def the_history_outlasts_a_start_without_room(t):
    for fs in ('ext4', 'btrfs'):
        d = on_disk(t, fs)
        left = edit(d, (20,) * 10, 5)
        for _ in range(10):  # btrfs may still find a little room
            d.stop()
            for suffix in ('ballast', 'journal'):
                Path(f'{d.db}-{suffix}').unlink(missing_ok=True)
            filler = leave_free(d.db.parent)
            d.start()
            if d.coterie('sync', '--checkpoint', check=False).returncode != 0:
                break
        eq(d.status()['writable'], False)
        os.unlink(filler)
        syncfs(str(d.db.parent))
        d.coterie('status', '--wait', '60s')
        (d.mnt / 'new').touch()
        d.sync(checkpoint=True)
        eq(left(), 40, fs)


@test(timeout=560)
def a_history_that_fills_the_disk_refuses_no_write(t):
    for fs in ('ext4', 'xfs', 'btrfs'):
        d = on_disk(t, fs)
        leave_free(d.db.parent, 24 * MIB)
        for i in range(300):
            (d.mnt / str(i % 40)).write_bytes(os.urandom((300 * KIB, 20 * KIB, 900)[i % 3] + i))
            (d.mnt / f'large{i % 20}').write_bytes(os.urandom(200 * KIB))
            d.sync()
        at_least(pruned(d), 1, 'versions on ' + fs)
        is_sound(d)


@test(timeout=560)
def tiny_versions_that_fill_the_disk_refuse_no_small_write(t):
    cases = ('ext4', '4M', 150), ('btrfs', '16M', 450)
    for fs, log, renames in volume(cases[:1], cases):
        d = on_disk(t, fs, ('--log-size', log))
        leave_free(d.db.parent, 2 * MIB)
        top = tiny_versions(d, renames)
        at_least(pruned(d), 1, 'versions on ' + fs)
        d.sync(checkpoint=True)
        before = hole_map(d)
        for path in top.iterdir():
            path.unlink()
        d.sync(checkpoint=True)
        eq(count_punched(before, hole_map(d)), 0)
        is_sound(d)


@test(timeout=560)
def tiny_versions_that_outrun_the_checkpoints_refuse_no_small_write(t):
    cases = ('xfs', '4M', 40), ('ext4', '4M', 40), ('btrfs', '16M', 100)
    for fs, log, renames in volume(cases[:1], cases):
        d = on_disk(t, fs, ('--log-size', log))
        top = directory_of(d, 4000)
        d.sync(checkpoint=True)
        leave_free(d.db.parent, 2 * MIB)
        rename_often(top, renames)
        d.sync(checkpoint=True)
        at_least(pruned(d), 1, 'versions on ' + fs)
        is_sound(d)


@test(timeout=560)
def deleting_gets_out_of_a_disk_full_of_small_files(t):
    """Small writes stop while a checkpoint of deletions still has room."""
    cases = ('ext4', 'small'), ('btrfs', 'large'), ('ext4', 'large'), ('xfs', 'small')
    for fs, victims in volume(cases[:2], cases):
        d = on_disk(t, fs, ('--log-size', '4M'), victims)
        for name in ('large', 'small'):
            (d.mnt / name).mkdir()
        for i in range(12):
            (d.mnt / 'large' / str(i)).write_bytes(os.urandom(MIB))
        d.sync(checkpoint=True)
        leave_free(d.db.parent, 6 * MIB)
        for count in itertools.count():
            if not fits(d.mnt / 'small' / str(count), os.urandom(900)):
                break
        wait_until(lambda: not fits(d.mnt / 'small' / f'more{now(d)}', os.urandom(900)) and
                   not d.status()['writable'], 60, 'a status that says so')
        for path in (d.mnt / victims).iterdir():
            path.unlink()
        wait_until(lambda: fits(d.mnt / 'new', os.urandom(MIB)), 60, f'room on {fs}, {victims}')
        eq(d.status()['writable'], True)
        is_sound(d)


@test(timeout=280)
def tiny_versions_do_not_go_for_a_large_write(t):
    d = on_disk(t, options=SMALL_LOG)
    tiny_versions(d, 30)
    d.sync(checkpoint=True)
    leave_free(d.db.parent)
    fails(errno.ENOSPC, (d.mnt / 'large').write_bytes, os.urandom(MIB))
    (d.mnt / 'small').write_text('x')
    eq((pruned(d), has_holes(d)), (0, False))


@test
def small_versions_do_not_follow_the_last_large_one(t):
    d = on_disk(t)
    left = edit(d, (900,) * 8, 10)
    for _ in range(2):
        (d.mnt / 'large').write_bytes(os.urandom(100 * KIB))
        d.sync(checkpoint=True)
    with runaway_writer(d.db.parent):
        for count in itertools.count():
            with contextlib.suppress(OSError), open(d.mnt / f'new{count}', 'wb', buffering=0) as f:
                f.write(os.urandom(96 * KIB))
            if pruned(d) > 0 or count > 1000:
                break
    at_least(pruned(d), 1, 'pruned versions')
    eq(left(), 72)


@test
def a_database_with_the_holes_of_0_8_0(t):
    d = on_disk(t, options=SMALL_LOG, start=False)
    expected = unpack(d.db.parent, '0.8.0', 'holes')
    filler = restart_without_room(d)
    eq(has_holes(d), True)
    same_as_archived(d.mnt, expected / 'holes')
    for path in (d.mnt / 'release59').iterdir():
        path.unlink()
    for i in range(30):
        (d.mnt / f'small{i}').write_bytes(os.urandom(900))
        d.coterie('sync', '--checkpoint', check=False)
    os.unlink(filler)
    d.sync(checkpoint=True)
    is_sound(d)
