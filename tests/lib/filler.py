"""Fills a test's own filesystem to the last block."""
import errno
import os

from machine import syncfs


def leave_free(directory, free=0):
    """Grows DIRECTORY/filler until only `free` bytes are left, and returns its path."""
    path = os.path.join(directory, 'filler')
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
