"""With rare flushes on ext4, the log is written through a mapping. That adds no way to fail."""
import os
import time
from pathlib import Path

from daemon import wait_until
from filler import leave_free
from harness import at_least, at_most, eq, test
from workload import difference, snapshot

RARE_SECONDS = 10.1  # DISK_MAPPED_RARE_MS


def is_mapped(d):
    return '-oplog' in Path('/proc/%d/maps' % d.status()['pid']).read_text()


def mapping_daemon(t):
    t.on_coterie()
    image = t.image(size=64 << 20, mkfs_options=('-m', '0', '-b', '4096'))
    d = t.daemon(db=image.directory + '/tree.db',
                 options=['--log-size=1M', '--commit-interval=3600s'])
    (d.mnt / 'first').write_text('first')
    time.sleep(RARE_SECONDS)
    (d.mnt / 'second').write_text('second')
    eq(is_mapped(d), True)
    return image, d


def survives_a_kill(d):
    wanted = snapshot(d.mnt)
    d.kill()
    d.start()
    eq(difference(snapshot(d.mnt), wanted), '')


@test
def writes_on_a_full_disk_keep_the_mtime_and_survive_a_kill(t):
    image, d = mapping_daemon(t)
    leave_free(image.directory, 0)
    times = set()
    for i in range(20):
        (d.mnt / str(i)).write_text(str(i))
        times.add(os.stat(f'{d.db}-oplog').st_mtime_ns)
        time.sleep(0.02)
    at_most(len(times), 5, 'modification times')  # the kernel may write the pages back meanwhile
    survives_a_kill(d)


def write_without_a_new_mtime(d):
    """Returns the log's mtime, which a write has not changed."""
    for i in range(20):
        before = os.stat(f'{d.db}-oplog').st_mtime_ns
        time.sleep(0.02)  # a tick of the kernel's clock
        (d.mnt / 'second').write_text(os.urandom(4).hex())
        if os.stat(f'{d.db}-oplog').st_mtime_ns == before:
            return before
        time.sleep(0.1 * i)  # a burst is written without the mapping
    raise AssertionError('every write changed the mtime')


@test
def the_mtime_follows_at_a_flush_and_after_a_kill(t):
    _, d = mapping_daemon(t)
    before = write_without_a_new_mtime(d)
    d.sync()
    at_least(os.stat(f'{d.db}-oplog').st_mtime_ns, before + 1, 'mtime after a flush')
    before = write_without_a_new_mtime(d)
    survives_a_kill(d)
    at_least(os.stat(f'{d.db}-oplog').st_mtime_ns, before + 1, 'mtime after the next start')


@test(timeout=180)
def the_mtime_follows_without_a_flush(t):
    _, d = mapping_daemon(t)
    before = write_without_a_new_mtime(d)
    barriers = d.counters()['barriers']
    wait_until(lambda: os.stat(f'{d.db}-oplog').st_mtime_ns > before, 120, 'a new mtime')
    eq(d.counters()['barriers'], barriers)


@test
def a_truncated_log_is_repaired(t):
    _, d = mapping_daemon(t)
    os.truncate(f'{d.db}-oplog', 0)
    (d.mnt / 'third').write_text('third')
    d.sync()
    eq(is_mapped(d), False)
    survives_a_kill(d)
