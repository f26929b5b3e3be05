"""The kernel's default write-back, for measurements of bytes on a host that has another one.

By default, the kernel looks every 5 s for inodes that have been dirty for 30 s. A file that keeps
changing is therefore written every 35 s, and so is the filesystem's metadata in the cache of the
block device. Where vm.dirty_expire_centisecs is higher, a thread does the same for the filesystems
that are measured. The host's settings stay as they are.
"""
import contextlib
import ctypes
import os
import threading
from collections.abc import Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from machine import Image

DEFAULT_CENTISECS = 3000
PERIOD = 35
START, WAIT = 2, 7  # flags of sync_file_range(2): SYNC_FILE_RANGE_WRITE, and with both waits

libc = ctypes.CDLL(None, use_errno=True)
libc.sync_file_range.argtypes = (ctypes.c_int, ctypes.c_int64, ctypes.c_int64, ctypes.c_uint)


def host_centisecs() -> int:
    return int(Path('/proc/sys/vm/dirty_expire_centisecs').read_text())


def statement() -> str:
    host = host_centisecs()
    setting = f'vm.dirty_expire_centisecs is {host}'
    if host > DEFAULT_CENTISECS:
        return f'{setting}; the default of {DEFAULT_CENTISECS} is imitated on the test images'
    if host < DEFAULT_CENTISECS:
        return f'{setting}; with the default of {DEFAULT_CENTISECS}, less may be written'
    return f'{setting}, the default'


@contextlib.contextmanager
def opened(path: Path) -> Iterator[int]:
    fd = os.open(path, os.O_RDONLY | os.O_NOATIME)  # a new access time would be written too
    try:
        yield fd
    finally:
        os.close(fd)


def write_pages(path: Path, flags: int) -> None:
    """As the kernel does it: without a flush, and without a commit of the journal."""
    with opened(path) as fd:
        if libc.sync_file_range(fd, 0, 0, flags) != 0:
            raise OSError(ctypes.get_errno(), f'sync_file_range {path}')


def write_files(directory: Path, flags: int) -> None:
    with opened(directory) as fd, os.scandir(fd) as entries:
        for entry in entries:
            with contextlib.suppress(FileNotFoundError):  # removed meanwhile
                if entry.is_dir(follow_symlinks=False):
                    write_files(directory / entry.name, flags)
                elif entry.is_file(follow_symlinks=False):
                    write_pages(directory / entry.name, flags)


def write_back(mountpoint: Path, flags: int = START) -> None:
    write_files(mountpoint, flags)
    device = mountpoint.stat().st_dev
    in_sysfs = Path(f'/sys/dev/block/{os.major(device)}:{os.minor(device)}')
    if in_sysfs.exists():  # btrfs has no single device, and keeps its metadata elsewhere
        write_pages(Path('/dev') / in_sysfs.resolve().name, flags)


def run_timers(image: Image) -> None:
    """Does at once what the kernel does to an ext4 in the minutes after a change.

    It commits the journal, and later writes the dirty pages. That can allocate blocks, which takes
    another commit. Unlike syncfs(2), this adds no flush of its own."""
    while True:
        before = image.counters()
        with opened(Path(image.directory)) as fd:
            os.fsync(fd)  # of a directory: commits the running transaction, if there is one
        write_back(Path(image.directory), WAIT)
        if (image.counters() - before).writes == 0:
            return


@contextlib.contextmanager
def as_by_default(mountpoints: Sequence[Path]) -> Iterator[None]:
    ended = threading.Event()

    def run() -> None:
        while host_centisecs() > DEFAULT_CENTISECS and not ended.wait(PERIOD):
            for mountpoint in mountpoints:
                write_back(mountpoint)

    with ThreadPoolExecutor(1) as pool:
        thread = pool.submit(run)
        try:
            yield
        finally:
            ended.set()
        thread.result()
