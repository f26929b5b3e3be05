"""The directory outside the clone in which test runs keep what they need not make again.

Anything in it may be deleted while no test runs. As a program, this prints the directory.
"""
import hashlib
import os
from pathlib import Path


def directory(name=''):
    home = os.environ.get('XDG_CACHE_HOME') or Path.home() / '.cache'
    path = Path(os.environ.get('COTERIE_CACHE') or Path(home, 'coterie'), name).absolute()
    path.mkdir(parents=True, exist_ok=True)
    return path


def key(*parts):
    """A file name that changes with each of the parts, which are strings, bytes or lists."""
    return hashlib.sha256(repr(parts).encode()).hexdigest()[:32]


if __name__ == '__main__':
    print(directory())
