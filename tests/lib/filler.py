"""Fills a test's own filesystem to the last block."""
import contextlib
import errno
import os
import signal
import time

import faults
from daemon import wait_until
from machine import syncfs


def leave_free(directory, free=0):
    """Grows DIRECTORY/filler until only `free` bytes are left, and returns its path."""
    path = os.path.join(directory, 'filler')
    faults.before()
    with open(path, 'ab') as f:
        for chunk in (1 << 20, 1 << 16, 4096, 1024):
            syncfs(str(directory))  # freed blocks become available at a commit
            try:
                while True:
                    os.posix_fallocate(f.fileno(), os.fstat(f.fileno()).st_size, chunk)
            except OSError as e:
                if e.errno != errno.ENOSPC:
                    raise
    if free:
        release(path, free)
    return path


def release(path, size):
    os.truncate(path, os.stat(path).st_size - size)
    syncfs(os.path.dirname(path))


def checkpoint_within(d, patience):
    """With a patience of 0 seconds, the first try must succeed."""
    wait_until(lambda: d.coterie('sync', '--checkpoint', check=False).returncode == 0, patience,
               'room for a checkpoint')


@contextlib.contextmanager
def runaway_writer(directory):
    """A process takes every block that becomes free. Its file is removed at the end."""
    path = leave_free(directory)
    pid = os.fork()
    if pid == 0:
        try:
            os.closerange(3, 1024)
            fd = os.open(path, os.O_WRONLY)
            while True:
                for chunk in (1 << 20, 1 << 16, 4096):
                    with contextlib.suppress(OSError):
                        while True:
                            os.posix_fallocate(fd, os.fstat(fd).st_size, chunk)
                time.sleep(0.002)
        finally:
            os._exit(1)
    try:
        yield
        faults.lasted()
    finally:
        os.kill(pid, signal.SIGKILL)
        os.waitpid(pid, 0)
        os.unlink(path)
        syncfs(str(directory))
