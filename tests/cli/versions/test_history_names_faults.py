"""The segments of unique names under power cuts, full disks and flipped bits."""
import os
import random
import shutil
import subprocess

from daemon import wait_until
from erasure import found
from filler import leave_free
from floods import BATCH, check_health, flooded, format_of, sql
from harness import eq, group_options, test, volume
from history_queries import history, now, shown
from threads import threads_of
from versions import listing

group_options(__name__, seconds=120, long=True)

MIB = 1 << 20
PAGE = 2048
OPTIONS = ('--log-size', '2M')


def on_disk(t):
    image = t.image(size=96 * MIB, mkfs_options=('-m', '0'))
    return image, *flooded(t, db=image.directory + '/tree.db', options=OPTIONS)


def versions(d):
    return [(v['path'], v['change']) for v in listing(history(d))['versions']]


def has_all(d, checks, wanted):
    eq(versions(d)[:len(wanted)] == wanted, True, 'the versions')
    eq([shown(d, d.mnt / 'health' / path.name, at) for path, at in checks], [b'ok\n'] * len(checks))


def ends_sound(d):
    d.stop()
    done = d.check()
    eq(done.returncode, 0, done.stdout)


def dies_during(d, number, *words):
    """Runs the command, and kills the daemon at that write or flush of one of its threads. False:
    none made so many."""
    calls = 'pwrite64,pwritev,pwritev2' if number > 0 else 'fdatasync,fsync'
    with subprocess.Popen(['strace', '-f', '-qq', '-o', os.devnull, '-p', str(d.pid), '-e', calls,
                           '-e', f'inject={calls}:signal=KILL:when={abs(number)}']) as tracer:
        def is_traced(thread):
            with open(f'/proc/{d.pid}/task/{thread.id}/status') as status:
                return f'TracerPid:\t{tracer.pid}\n' in status.read()
        wait_until(lambda: all(map(is_traced, threads_of(d.pid))), 100, 'strace')
        done = d.coterie(*words, check=False)
        tracer.kill()
    died = d.coterie('status', check=False).returncode != 0
    eq(died or done.returncode == 0, True, done)
    if died:
        d.expect_alive = False
        d.wait_gone()
    return died


def cut_power(t, image, name):
    """A daemon on what the device has received."""
    image.snapshot(str(t.dir / f'{name}.img'))
    copy = t.image(name + '-disk', 0, path=str(t.dir / f'{name}.img'))
    return t.daemon(name, db=copy.directory + '/tree.db', options=OPTIONS)


def moments():
    """For dies_during: flushes, which are negative, and writes."""
    return volume((-2, -3, 30), (-1, -2, -3, -4, -5, -6, 1, 3, 10, 30, 60, 100, 200))


@test(programs=('strace',), timeout=600)
def a_power_cut_in_their_checkpoint_loses_none(t):
    image, d, checks = on_disk(t)
    for number in moments():
        checks.append(check_health(d, BATCH // 2, checkpoint=False))
        wanted = versions(d)
        died = dies_during(d, number, 'sync', '--checkpoint')
        after = cut_power(t, image, f'cut{number}')
        has_all(after, checks, wanted)
        ends_sound(after)
        has_all(d.start() if died else d, checks, wanted)
    ends_sound(d)
    eq(format_of(d), 3)


@test(timeout=600)
def a_flood_on_a_full_disk_leaves_true_answers(t):
    image, d, checks = on_disk(t)
    for end in d.kill, d.stop:
        filler = leave_free(image.directory)
        for _ in range(volume(3, 20)):
            try:
                checks.append(check_health(d, BATCH, checkpoint=False))
                d.coterie('sync', '--checkpoint', check=False)
            except OSError as e:
                eq(e.strerror, 'No space left on device')
        end()
        d.start()
        for path, at in checks:
            done = d.coterie('show', path, '--at', at, check=False)
            is_refused = done.returncode == 1 and 'did not exist' not in done.stderr
            eq(done.stdout == 'ok\n' or is_refused, True, done)
        os.unlink(filler)
        d.coterie('status', '--wait', '60s')
        eq(shown(d, *check_health(d, BATCH)), b'ok\n')
    ends_sound(d)


@test(timeout=900)
def a_flipped_bit_gives_no_wrong_answer(t):
    """In a row, it costs nothing. In the structure of a page, it may cost that page's rows."""
    d, checks = flooded(t, options=OPTIONS)
    wanted = versions(d)
    d.stop()
    pages = [page for page, in sql(d, "SELECT pageno FROM dbstat WHERE name = 'history_segments'")]
    shutil.copytree(d.db.parent, t.dir / 'saved')
    for seed in range(volume(4, 60, soak=600)):
        shutil.copytree(t.dir / 'saved', d.db.parent, dirs_exist_ok=True)
        rng = random.Random(seed)
        page = pages[0] if seed % 4 == 0 else rng.choice(pages)
        offset = (page - 1) * PAGE + rng.randrange(PAGE if seed % 2 else 24)
        if running := seed % 3 == 0:
            d.start()
        with open(d.db, 'r+b') as f:
            byte, = os.pread(f.fileno(), 1, offset)
            os.pwrite(f.fileno(), bytes([byte ^ 1 << rng.randrange(8)]), offset)
        if not running:
            d.start()
        for repaired in False, True:
            done = d.coterie('history', '--json', check=repaired)
            if done.returncode == 0 and not {'damaged', 'damaged_until'} & set(listing(done)):
                eq(versions(d) == wanted, True, f'the versions with seed {seed}')
            for path, at in checks:
                done = d.coterie('show', path, '--at', at, check=False)
                eq(done.stdout == 'ok\n' or 'damaged' in done.stderr, True, (seed, done))
            d.coterie('scrub')
        eq(shown(d, *check_health(d, 50)), b'ok\n')
        ends_sound(d)


def link_first_child_twice(db, page):
    """Makes the last pointer of an interior page of SQLite equal to its first."""
    with open(db, 'r+b') as f:
        start = (page - 1) * PAGE
        content = os.pread(f.fileno(), PAGE, start)
        cell = int.from_bytes(content[12:14], 'big')
        os.pwrite(f.fileno(), content[cell:cell + 4], start + 8)


@test(timeout=600)
def a_page_that_is_linked_twice_is_repaired(t):
    d, checks = flooded(t, options=OPTIONS)
    d.stop()
    roots = sql(d, "SELECT name, pageno FROM dbstat WHERE name GLOB 'history_*'"
                   " AND path = '/' AND pagetype = 'internal'")
    eq({'history_segments', 'history_versions'} <= dict(roots).keys(), True, roots)
    shutil.copytree(d.db.parent, t.dir / 'saved')
    for table, page in roots:
        shutil.copytree(t.dir / 'saved', d.db.parent, dirs_exist_ok=True)
        link_first_child_twice(d.db, page)
        d.start().coterie('scrub')
        for path, at in checks:
            done = d.coterie('show', path, '--at', at, check=False)
            eq(done.stdout == 'ok\n' or 'damaged' in done.stderr, True, (table, done))
        eq(shown(d, *check_health(d, 50)), b'ok\n')
        ends_sound(d)


@test(timeout=600)
def forgotten_contents_are_erased_also_after_a_kill(t):
    d, checks = flooded(t, options=OPTIONS)
    for step in None, 2, 5:
        secrets = [os.urandom(size) for size in (48, 2000, 20_000)]
        paths = [d.mnt / f'health/tmp.{os.urandom(6).hex()}' for _ in secrets]
        for path, secret in zip(paths, secrets):
            path.write_bytes(secret)
            at = now(d)
            path.unlink()
        checks.append(check_health(d, BATCH))
        eq(shown(d, paths[-1], at), secrets[-1])
        d.stop()
        keys = b''.join(key for key, in sql(d, 'SELECT key FROM history_segments'))
        eq([path.name.encode() in keys for path in paths], [True] * 3)
        for path, secret in zip(paths, secrets):
            d.start(env=os.environ | {'COTERIE_FAILPOINTS':
                                      f'store.repair.kill=EIO@{step}' if step else ''})
            eq(d.coterie('history', 'forget', path, check=False).returncode != 0, bool(step))
            if step:
                d.wait_gone()
                d.start()
            wait_until(lambda: not found([secret], d.db.parent, d.run_dir), 100, 'the erasure')
            d.coterie('history', 'forget', path)
            has_all(d, checks, [])
            ends_sound(d)
        d.start()
