"""Nothing that the history does holds up a write or a flush."""
import os
import random
import shutil
import subprocess
from concurrent.futures import ThreadPoolExecutor

import metrics
import pauses
from daemon import BIN, wait_until
from erasure import SIZES, found, leak, new_secrets
from harness import at_least, at_most, eq, group_options, test
from history_queries import now, shown
from workload import snapshot

group_options(__name__, labels=['tsan'])

KIB, MIB = 1 << 10, 1 << 20


def start(t, *options):
    d = t.daemon(start=False, options=options)
    d.start(env={**os.environ, **pauses.environment(t.dir)})
    (d.mnt / 'app').mkdir()
    for i in range(300):
        (d.mnt / 'app' / str(i)).touch()
    for i in range(10):
        (d.mnt / 'old').write_bytes(os.urandom(20 * KIB))
    d.sync(checkpoint=True)
    return d


def begin(d, *words):
    return subprocess.Popen([BIN / 'coterie', '--run-dir', d.run_dir, *words],
                            stdout=subprocess.DEVNULL)


def save(path, data):
    with open(path, 'wb', 0) as f:
        f.write(data)
        os.fsync(f.fileno())


def gauge(d, name):
    return metrics.parse(d.ask('metrics'))[1]['coterie_' + name]


def has_blocked_request(d):
    """The daemon has done all that it can, and has still not answered a request."""
    if not gauge(d, 'requests_waiting'):
        return False
    d.wait_idle()
    return gauge(d, 'requests_waiting') > 0


def goes_on(t, d, name, *words, renames):
    """The versions of these writes make several checkpoints due, as do those of 20 renames."""
    with pauses.paused(t.dir, d.log, name, lambda: begin(d, *words)) as command:
        barriers = d.counters()['barriers']
        for i in range(40):
            save(d.mnt / 'state', os.urandom(2 * KIB) * 100)
        for i in range(renames):
            (d.mnt / 'app').rename(d.mnt / 'other').rename(d.mnt / 'app')
        save(d.mnt / 'state', b'last')
        at_least(d.counters()['barriers'] - barriers, 41, 'barriers')
    eq(command.wait(), 0)
    d.sync(checkpoint=True)
    d.kill()
    d.start()
    eq((d.mnt / 'state').read_text(), 'last')
    d.stop()
    eq(d.check().returncode, 0)


@test
def while_a_lower_limit_is_applied(t):
    goes_on(t, start(t), 'history.prune', 'set', 'history_bytes_max=64K', '--yes', renames=2)


@test
def while_it_forgets(t):
    d = start(t)
    goes_on(t, d, 'history.forget', 'history', 'forget', d.mnt / 'old', renames=20)


@test
def what_others_write_while_it_forgets_is_in_the_new_files(t):
    d = start(t)
    with pauses.paused(t.dir, d.log, 'history.forget',
                       lambda: begin(d, 'history', 'forget', d.mnt / 'old')) as command:
        save(d.mnt / 'state', b'meanwhile')
        eq(command.poll(), None, 'the status before the versions are gone')
    eq(command.wait(), 0)
    d.kill()
    d.start()
    eq((d.mnt / 'state').read_bytes(), b'meanwhile')


def change_everything(top, rng):
    """Each kind of change, to files that lie in rows, in shared units and in extents."""
    for size in SIZES:
        for how in 'wb', 'ab', 'r+b':
            with open(top / f'{how}{size}', how) as f:
                f.write(rng.randbytes(size // 2))
        os.truncate(top / f'cut{size}', rng.randrange(size))
        save(top / 'new', rng.randbytes(size))
        (top / 'new').rename(top / f'replaced{size}')
        os.setxattr(top / f'kept{size}', 'user.a', rng.randbytes(8))
    for path in sorted(top.glob('gone*'))[::2]:
        path.unlink()


@test
def while_it_writes_the_new_files(t):
    d, rng = start(t), random.Random(0)
    top, states = d.mnt / 'mixed', []
    words = 'history', 'forget', d.mnt / 'keys', '--all'
    top.mkdir()
    for size in SIZES:
        for name in 'wb', 'ab', 'r+b', 'cut', 'replaced', 'kept', 'gone':
            (top / f'{name}{size}').write_bytes(rng.randbytes(size))
    for name in 'store.erase.copied', 'store.erase.drafted':
        secrets = new_secrets()
        leak(d.mnt / 'keys', secrets)
        shutil.rmtree(d.mnt / 'keys')
        with pauses.paused(t.dir, d.log, name, lambda: begin(d, *words)) as command:
            drafted = os.stat(f'{d.db}-repair').st_ino
            states.append((now(d), {path: path.read_bytes() for path in top.iterdir()}))
            for _ in range(2):
                change_everything(top, rng)
            keeps_inode = os.open(f'{d.db}-repair', os.O_PATH)
        eq((command.wait(), found(secrets, d.db.parent), d.db.stat().st_ino), (0, [], drafted))
        os.close(keeps_inode)
    d.coterie('scrub')
    eq(d.status()['scrub']['repairs_total'], 0)
    tree = snapshot(d.mnt)
    d.kill()
    eq(d.check().returncode, 0)
    d.start()
    eq(snapshot(d.mnt), tree)
    eq([(at, path.name) for at, files in states for path, data in files.items()
        if shown(d, path, at) != data], [])


@test
def a_new_sync_level_makes_it_write_the_files_again(t):
    d, secrets = start(t), new_secrets()
    leak(d.mnt / 'keys', secrets)
    shutil.rmtree(d.mnt / 'keys')
    with pauses.paused(t.dir, d.log, 'store.erase.drafted',
                       lambda: begin(d, 'history', 'forget', d.mnt / 'keys', '--all')) as command:
        save(d.mnt / 'state', b'meanwhile')
        change = begin(d, 'set', 'sync_level=file')
        wait_until(lambda: d.status()['store']['waiting'], 60, 'the change of the level waits')
    eq((command.wait(), change.wait(), found(secrets, d.db.parent)), (0, 0, []))
    d.kill()
    d.start()
    eq((d.mnt / 'state').read_bytes(), b'meanwhile')


@test
def while_it_is_read(t):
    d = start(t)
    goes_on(t, d, 'history.read', 'history', d.mnt / 'old', renames=20)


@test
def while_it_is_scrubbed(t):
    goes_on(t, start(t), 'history.scrub', 'scrub', renames=2)


@test
def a_barrier_waits_only_for_the_contents_that_it_needs(t):
    """A checkpoint is flushing the content file: first its own contents, then a record's."""
    d = start(t, '--commit-interval', '60s')
    save(d.mnt / 'in the log', os.urandom(8 * KIB))
    with pauses.paused(t.dir, d.log, 'store.content.sync',
                       lambda: begin(d, 'sync', '--checkpoint')) as command:
        save(d.mnt / 'small', b'text')
    eq(command.wait(), 0)

    def overwrite_beyond_the_limit():
        for _ in range(2):
            (d.mnt / 'large').write_bytes(os.urandom(200 * KIB))
    d.coterie('set', 'history_bytes_max=64K', '--yes')
    d.sync(checkpoint=True)
    with pauses.paused(t.dir, d.log, 'store.content.sync', overwrite_beyond_the_limit):
        eq(has_blocked_request(d), False, 'a request before the sync')
        command = begin(d, 'sync')
        wait_until(lambda: command.poll() is not None or has_blocked_request(d), 60,
                   'the sync waits or ends')
        eq(command.poll(), None, 'the status of a sync whose content is not flushed')
    eq(command.wait(), 0)


@test
def a_file_that_is_overwritten_during_a_checkpoint_is_stored_once(t):
    d = start(t)
    old = {d.mnt / str(i): os.urandom(16 * KIB) for i in range(10)}
    before = d.counters()['content_bytes']
    for path, data in old.items():
        save(path, data)
    at = now(d)
    with pauses.paused(t.dir, d.log, 'store.content.sync',
                       lambda: begin(d, 'sync', '--checkpoint')) as command:
        for path in old:
            save(path, b'new')
    eq(command.wait(), 0)
    d.sync(checkpoint=True)
    at_most(d.counters()['content_bytes'] - before, 170 * KIB, 'bytes to the content file')
    d.kill()
    d.start()
    eq({path: shown(d, path, at) for path in old} == old, True)


@test
def a_slow_checkpoint_bounds_the_old_contents_in_memory(t):
    """Contents that compress well stay in the log, so the history has to keep them in memory."""
    def create_and_remove(size):
        (d.mnt / 'large').write_bytes(b'x' * size)
        (d.mnt / 'large').unlink()

    def writer_is_held_up():
        return gauge(d, 'store_waiting') and has_blocked_request(d)

    d = start(t)
    save(d.mnt / 'in the log', os.urandom(8 * KIB))
    with ThreadPoolExecutor(1) as pool:
        with pauses.paused(t.dir, d.log, 'store.content.sync', lambda: create_and_remove(16 * MIB)):
            save(d.mnt / 'small', b'text')
            removals = [pool.submit(create_and_remove, 8 * MIB) for _ in range(4)]
            wait_until(lambda: removals[-1].done() or writer_is_held_up(), 100,
                       'the removals wait or end')
            at_most(sum(removal.done() for removal in removals), 1, 'removals beside it')
    eq([removal.exception() for removal in removals], [None] * 4)
