"""Seeded sequences of edits, full disks, kills and power cuts. Besides the shared checks, nothing
that was flushed may be lost, and no crash may pass for a restore."""
import errno
import fcntl
import os
import random
import signal
import struct
import uuid

import daemon
import faults
from copies import HURRY, PLACED, STATE, start_with
from daemon import wait_until
from filler import leave_free
from harness import eq, test
from hosts import DATABASE, PATIENCE, Host
from machine import need_loop, syncfs

SHUTDOWN, WITHOUT_FLUSH = 0x8004587d, 2  # EXT4_IOC_SHUTDOWN


def size(content):
    return content and len(content)


class Life:
    def __init__(self, t, seed):
        need_loop()
        self.rng, self.host = random.Random(seed), Host(t.dir)
        self.image, self.boot_id = t.dir / f'{seed}.img', t.dir / f'{seed}.boot'
        self.disk = self.host.path(STATE)
        self.is_full = False
        self.possible = {}  # by name: the contents that it may have, the oldest first
        self.host.run('mkfs.ext4', '-q', '-b', '4096', '-m', '0', self.image, '96M')
        self.boot_id.write_text(f'{uuid.uuid4()}\n')
        self.host.run('mount', '--bind', self.boot_id, '/proc/sys/kernel/random/boot_id')
        self.host.run('mount', '-o', 'loop', self.image, STATE)
        self.start()
        self.host.coterie('sync', '--checkpoint')

    def start(self, after_kill=False):
        """A start without room flushes nothing, so a power cut can still go further back."""
        eq(PLACED in start_with(self.host, HURRY).stderr, False, 'taken for a restore')
        for name, contents in self.possible.items():
            found = self.content(name)
            eq(found in contents[-1 if after_kill else 0:], True,
               f'{name} has {size(found)}, of {list(map(size, contents))}\n{self.host.log()}')
            if not after_kill:
                contents[:] = [found]

    def content(self, name):
        path = self.host.tree / name
        return path.read_bytes() if path.exists() else None

    def edit(self):
        for _ in range(self.rng.choice((1, 1, 5, 40))):
            name = f'{self.rng.randrange(30)}.conf'
            content = self.rng.randbytes(self.rng.choice((50, 1500, 1500, 30000, 200000)))
            temporary = self.host.tree / f'{name}.tmp.{self.rng.randrange(10**6)}'
            try:
                temporary.write_bytes(content)
                temporary.rename(self.host.tree / name)
                self.possible.setdefault(name, [None]).append(content)
            except OSError as error:
                eq((self.is_full, error.errno), (True, errno.ENOSPC), str(error))

    def flush(self):
        if self.host.coterie('sync', check=False).returncode == 0:
            for contents in self.possible.values():
                del contents[:-1]

    def checkpoint(self):
        self.host.coterie('sync', '--checkpoint', check=False)

    def fill(self):
        self.is_full = True
        leave_free(self.disk)
        ballast = self.host.path(DATABASE + '-ballast')
        if ballast.exists() and self.rng.random() < 0.7:  # another program gets its room
            ballast.rename(self.disk / f'filler{self.rng.random()}')

    def free(self):
        faults.lasted()
        for filler in self.disk.glob('filler*'):
            filler.unlink()
        syncfs(str(self.disk))
        wait_until(lambda: self.host.status()['writable'], PATIENCE, 'writable again')
        self.is_full = False

    def kill(self):
        self.host.stop(signal.SIGKILL)
        self.start(after_kill=True)

    def cut_power(self):
        pid = self.host.pid()
        faults.before(self.host.node)
        os.kill(pid, signal.SIGSTOP)
        fd = os.open(self.disk, os.O_RDONLY)
        fcntl.ioctl(fd, SHUTDOWN, struct.pack('I', WITHOUT_FLUSH))
        os.close(fd)
        os.kill(pid, signal.SIGKILL)
        wait_until(lambda: daemon.process_state(pid) is None, PATIENCE, 'the daemon ends')
        wait_until(lambda: self.host.run('umount', STATE, check=False).returncode == 0, PATIENCE,
                   'the disk is free')
        self.boot_id.write_text(f'{uuid.uuid4()}\n')
        self.host.run('mount', '-o', 'loop', self.image, STATE)
        self.start()

    def run(self, t, count):
        steps = (self.edit,) * 6 + (self.flush, self.checkpoint, self.fill, self.fill, self.free,
                                    self.kill, self.cut_power)
        chosen = [self.rng.choice(steps) for _ in range(count)]
        for number, step in enumerate(chosen):
            try:
                step()
            except AssertionError:
                t.note('after ' + ' '.join(step.__name__ for step in chosen[:number + 1][-20:]))
                raise
        self.free()
        self.kill()


@test(programs=('mkfs.ext4',), timeout=600)
def a_short_sequence(t):
    Life(t, 1).run(t, 40)


@test(programs=('mkfs.ext4',), tier='nightly', timeout=3000)
def a_long_sequence(t):
    Life(t, int(os.environ.get('COTERIE_SEED', '2'))).run(t, 200)
