"""Memory of a standalone daemon: content, plus 300 bytes per inode, plus 10 MB, whenever no checkpoint runs."""
import os
import re
import time
from contextlib import ExitStack

from daemon import wait_until
from harness import at_most, group_options, test
from machine import need_plain_build
from transactions import fill

group_options(__name__, tier='nightly')

PER_INODE, FIXED = 300, 10 * 1000 * 1000


def memory(d, field='RssAnon'):
    with open('/proc/%d/status' % d.pid) as f:
        return next(int(line.split()[1]) * 1024 for line in f if line.startswith(field + ':'))


def create(d, directories, files, size):
    """Returns what may be used."""
    for i in range(directories):
        os.mkdir(d.mnt / ('d%d' % i))
    for i in range(files):
        fd = os.open(d.mnt / ('d%d/file-%05d' % (i % directories, i)), os.O_CREAT | os.O_EXCL | os.O_WRONLY)
        if size:
            os.write(fd, os.urandom(size))
        os.close(fd)
    return FIXED + PER_INODE * (1 + directories + files) + size * files


def bounded(t, directories, files, size):
    t.on_coterie()
    d = t.daemon()
    need_plain_build(d, 'a build with sanitizers needs memory of its own')
    bound = create(d, directories, files, size)
    d.wait_idle()  # a checkpoint may still be running, and has memory of its own until it ends
    created = memory(d)
    at_most(created, bound, 'bytes of memory after %d files of %d bytes' % (files, size))
    d.sync(checkpoint=True)
    home = memory(d)
    at_most(home, bound, 'bytes of memory after the checkpoint')
    highest = memory(d, 'VmHWM')
    d.stop()
    d.start()
    at_most(memory(d), bound, 'bytes of memory after a restart')
    t.note('%d files of %d bytes: %.1f MB, %.1f after a checkpoint, %.1f after a restart, at most %.1f with its program; promised %.1f' % (
        files, size, created / 1e6, home / 1e6, memory(d) / 1e6, highest / 1e6, bound / 1e6))


@test(timeout=200)
def many_small_files(t):
    bounded(t, 50, 50000, 100)


@test(timeout=200)
def many_empty_files(t):
    bounded(t, 40, 40000, 0)


@test(timeout=200)
def files_replaced_by_a_transaction(t):
    t.on_coterie()
    d = t.daemon()
    need_plain_build(d, 'a build with sanitizers needs memory of its own')
    for seed in (1, 2):
        fill(t.dir / 'source', 2000, 32 << 20, seed)
        d.coterie('apply', t.dir / 'source')
    bound = FIXED + PER_INODE * 2021 + (32 << 20)
    wait_until(lambda: memory(d) <= bound, 100, 'memory of at most %d bytes' % bound)


@test(tier='full')
def a_scrub_returns_its_memory(t):
    t.on_coterie()
    d = t.daemon(start=False)
    d.start(env=dict(os.environ, G_SLICE=''))  # the harness turns GLib's slabs off
    need_plain_build(d, 'a build with sanitizers needs memory of its own')
    create(d, 10, 15000, 1)
    d.sync(checkpoint=True)
    before = memory(d)
    d.coterie('scrub')
    t.note('%d bytes kept' % (memory(d) - before))
    at_most(memory(d) - before, 1 << 20, 'bytes of memory that a scrub has kept')


@test(tier='full')
def files_forgotten_after_a_checkpoint_return_their_memory(t):
    t.on_coterie()
    d = t.daemon()
    need_plain_build(d, 'a build with sanitizers needs memory of its own')
    files, size = 500, 64 << 10
    create(d, 1, files, size)
    paths = list((d.mnt / 'd0').iterdir())
    with ExitStack() as references:  # the kernel forgets the files when these are closed
        for path in paths:
            references.callback(os.close, os.open(path, os.O_PATH))
            path.unlink()
        d.sync(checkpoint=True)
        bound = memory(d) - files * size + (2 << 20)
    wait_until(lambda: memory(d) <= bound, 10, 'memory of at most %d bytes' % bound)


@test(tier='full')
def copies_of_large_files_are_released(t):
    """Without a checkpoint. Once malloc has unmapped one such buffer, it takes the next from the heap."""
    t.on_coterie()
    d = t.daemon()
    need_plain_build(d, 'a build with sanitizers needs memory of its own')
    files, size = 3, 12 << 20
    bound = memory(d) + files * size + size // 2
    for number in range(files):
        (d.mnt / str(number)).write_bytes(b'x' * size)
    d.wait_idle()
    at_most(memory(d), bound, 'bytes of memory')


@test(timeout=200)
def large_files(t):
    bounded(t, 1, 200, 1 << 20)


@test
def buffers_of_large_writes_are_released(t):
    t.on_coterie()
    d = t.daemon()
    need_plain_build(d, 'a build with sanitizers needs memory of its own')

    def settled_memory():
        """Outside the heap, whose size depends on the checkpoints."""
        for _ in range(100):  # slowly, so that every worker gets a request
            os.statvfs(d.mnt)
            time.sleep(0.002)
        with open('/proc/%d/smaps' % d.pid) as f:
            heap = re.findall(r'\[heap\].*?Anonymous: +(\d+)', f.read(), re.DOTALL)
        return memory(d) - 1024 * sum(map(int, heap))

    def write_and_remove(size):
        for _ in range(20):
            (d.mnt / 'file').write_bytes(os.urandom(size))
            (d.mnt / 'file').unlink()

    write_and_remove(250 << 10)  # what each worker keeps
    bound = settled_memory() + (700 << 10)
    write_and_remove(1 << 20)
    wait_until(lambda: settled_memory() <= bound, 10, 'memory of at most %d bytes' % bound)
