"""The directory outside the clone in which test runs keep what they need not make again.

Anything in it may be deleted while no test runs.
"""
import functools
import hashlib
import os
import subprocess
from pathlib import Path

LIBRARIES = ('fuse3', 'glib-2.0', 'jansson', 'libarchive', 'libcpg', 'libisal', 'libqb',
             'libsystemd', 'libxxhash', 'libzstd', 'mount', 'nettle', 'sqlite3', 'zlib')


def directory(name=''):
    home = os.environ.get('XDG_CACHE_HOME') or Path.home() / '.cache'
    path = Path(os.environ.get('COTERIE_CACHE') or Path(home, 'coterie'), name).absolute()
    path.mkdir(parents=True, exist_ok=True)
    return path


def key(*parts):
    """A file name that changes with each of the parts, which are strings, bytes or lists."""
    return hashlib.sha256(repr(parts).encode()).hexdigest()[:32]


@functools.cache
def digest(path):
    return hashlib.sha256(Path(path).read_bytes()).hexdigest()


def toolchain():
    """The versions of the compiler and of the libraries that the programs use."""
    commands = ([*os.environ.get('CC', 'cc').split(), '--version'], ['uname', '-m'],
                ['getconf', 'GNU_LIBC_VERSION'], ['pkg-config', '--modversion', *LIBRARIES])
    return [subprocess.check_output(command) for command in commands]
