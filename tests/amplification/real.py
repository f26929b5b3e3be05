"""Real files at any size: slices of this system's configuration and certificates.

The method: 500 existing files are each replaced once, then a checkpoint follows.
"""
import contextlib
import functools
import random
import stat
from pathlib import Path

import daemon
from machine import Image
from measure import KIB, MIB, Place, Result, measure, replace
from peer import Pmxcfs

FILES = 500
KINDS = ('text', 'PEM', 'random')
TEXT_SOURCES = (('/etc', '*.conf'), ('/etc', '*.cfg'), ('/lib/systemd', '*.service'),
                ('/lib/systemd', '*.socket'), ('/lib/systemd', '*.target'),
                ('/lib/systemd', '*.timer'))
CERTIFICATES = Path('/etc/ssl/certs/ca-certificates.crt')

SMALL, LARGE = KIB, 4 * KIB
SMALL_BOUND = 2.5  # from SMALL to below LARGE
BOUNDS = {'text': 1.0, 'PEM': 1.15, 'random': 1.3}  # from LARGE up
# Each bound is closest at its smallest size, or one byte above a whole block.
WORST = (('text', 1024), ('PEM', 1024), ('random', 1024),
         ('text', 4096), ('PEM', 4096), ('random', 4097))
SIZES = (1024, 1025, 1400, 2048, 3000, 4095, 4096, 4097, 5000, 6000, 8192, 8193, 12289, 20000,
         32769, 65536, 65537)


def bound(kind, size):
    return BOUNDS[kind] if size >= LARGE else SMALL_BOUND


def public_text(path):
    """The content of a regular text file that everybody may read, else nothing."""
    mode = path.lstat().st_mode
    data = path.read_bytes() if stat.S_ISREG(mode) and mode & stat.S_IROTH else b''
    return b'' if b'\0' in data else data


@functools.cache
def source(kind):
    if kind == 'PEM':
        return CERTIFICATES.read_bytes()
    return b''.join(public_text(path) for top, pattern in TEXT_SOURCES
                    for path in sorted(Path(top).rglob(pattern)))


def content(kind, size, generator):
    if kind == 'random':
        return generator.randbytes(size)
    data = source(kind)
    if len(data) <= size:
        raise AssertionError(f'this system has only {len(data)} bytes of {kind}: '
                             'install the packages systemd and ca-certificates')
    start = generator.randrange(len(data) - size)
    return data[start:start + size]


def workload(kind, size):
    """prepare(place) and update(place, i)."""
    generator = random.Random(size)
    old, new = ([content(kind, size, generator) for _ in range(FILES)] for _ in range(2))
    order = generator.sample(range(FILES), FILES)

    def prepare(place):
        for i, data in enumerate(old):
            replace(place, f'file{i}', data)
    return prepare, lambda place, i: replace(place, f'file{order[i]}', new[i])


def replaced_once(directory, kind, size, fs='ext4', temp_names=False):
    prepare, update = workload(kind, size)
    with Place(directory, fs=fs, size=512 * MIB) as place:
        if temp_names:
            place.daemon.coterie('set', 'temp_names=tmp.*')
        prepare(place)
        return measure(place, f'{kind}, replaced once', FILES, size, lambda i: update(place, i),
                       pattern='once, temp_names' if temp_names else 'once',
                       kind=kind, fs=fs, files=FILES)


def replaced_once_in_pmxcfs(directory, program, size, fs='ext4'):
    """A burst of random bytes, since it does not compress. Above 16 KiB, that has fewer files."""
    with (Image(Path(directory) / 'image', 512 * MIB, fs) as image,
          contextlib.closing(Pmxcfs(program, image.directory)) as peer):
        burst, = peer.bench_sizes(daemon.BIN, '', '--pattern', 'burst', '--sizes', size)['results']
    return Result(n=burst['replaces'], files=burst['replaces'], size=size, fs=fs, pattern='once',
                  kind='pmxcfs', bytes=burst['disk_bytes'], flushes=burst['flushes'],
                  amplification=burst['disk_bytes'] / size,
                  log=None, content=None, home=None, rest=None)
