"""A file that one node has resized is read whole on another, while a third changes its attributes.

Each of those changes makes the reader's kernel discard a size that it is just being told."""
import collections
import contextlib
import itertools
import multiprocessing
import os
import random
import time

from harness import at_least, eq, group_options, test, volume

group_options(__name__, long=True)

TOKEN_MS = 10000
OPTIONS = ('--gather-time=60s', '--ack-timeout=60s')
ROUNDS = int(os.environ.get('COTERIE_RESIZES') or volume(200, 2500, soak=20000))
SIZES = (0, 3, 40, 4097, 5000)


@contextlib.contextmanager
def opened(path, flags):
    fd = os.open(path, flags)
    try:
        yield fd
    finally:
        os.close(fd)


@contextlib.contextmanager
def changing(path, change):
    """Another process calls change(descriptor, number) all the time."""
    processes = multiprocessing.get_context('fork')
    count = processes.RawValue('Q')

    def work():
        with opened(path, os.O_RDONLY) as fd:
            for count.value in itertools.count():
                change(fd, count.value)

    process = processes.Process(target=work)
    process.start()
    try:
        yield count
        eq(process.is_alive(), True, 'the changing process lives')
    finally:
        process.kill()
        process.join()


def resize(path, old, new):
    with opened(path, os.O_WRONLY) as fd:
        if new > old:
            os.pwrite(fd, b'x' * (new - old), old)
        else:
            os.ftruncate(fd, new)


def read_beside(c, name, change):
    c.wait_primary((1, 2, 3), 60, synced=3)
    c.write(1, name, '')
    r, size, wrong = random.Random(1), 0, collections.Counter()
    with changing(c.mnt(3) / name, change) as changes, opened(c.mnt(2) / name, os.O_RDONLY) as fd:
        c.wait(lambda: changes.value > 0, 60, 'the first change of attributes')
        for _ in range(ROUNDS):
            old, size = size, r.choice([s for s in SIZES if s != size])
            resize(c.mnt(1) / name, old, size)
            time.sleep(r.random() / 1000)
            # The kernel asks for the size only if a read reaches beyond the one that it has.
            count = r.choice((40, 8192))
            got = os.pread(fd, count, 0)
            if got != b'x' * min(size, count):
                wrong[f'{len(got)} bytes for {count} after {old} became {size}'] += 1
            os.pread(fd, 8192, 0)
        at_least(changes.value, ROUNDS // 10, 'changes of attributes')
    eq(dict(wrong), {}, 'wrong reads')


@test(timeout=volume(150, 900))
def beside_setxattr(c):
    read_beside(c, 'xattr', lambda fd, i: os.setxattr(fd, 'user.number', b'%d' % i))


@test(timeout=volume(150, 900))
def beside_chmod(c):
    read_beside(c, 'mode', lambda fd, i: os.fchmod(fd, 0o600 | i % 8))
