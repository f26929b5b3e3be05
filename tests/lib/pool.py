"""A ZFS pool of a test's own, in place of a machine.Image."""
import os
import time
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, contextmanager
from pathlib import Path

from machine import Counters, image_directory, run


@contextmanager
def commit_timer(running: bool) -> Iterator[None]:
    """Whether ZFS commits every 5 s. It affects all pools, so use it only in a guest."""
    parameter = Path('/sys/module/zfs/parameters/zfs_txg_timeout')
    before = parameter.read_text()
    parameter.write_text('5' if running else '3600')
    try:
        yield
    finally:
        parameter.write_text(before)


class Pool:
    """One loop device with blocks of 4 KiB, as for an SSD, and one dataset."""

    def __init__(self, directory: Path, size: int, properties: Sequence[str] = ()) -> None:
        self.directory = str(directory)
        self.name = f'coterie-test-{os.getpid()}-{time.monotonic_ns()}'
        directory.mkdir(parents=True)
        self.image = image = Path(image_directory()) / self.name
        with ExitStack() as undo:
            with image.open('xb') as file:
                file.truncate(size)
            undo.callback(image.unlink)
            self.device = run('losetup', '--find', '--show', image).stdout.strip()
            undo.callback(run, 'losetup', '-d', self.device)
            run('zpool', 'create', '-o', 'ashift=12', '-o', 'cachefile=none', '-m', 'legacy',
                *(f'-O{p}' for p in properties), self.name, self.device)
            undo.callback(run, 'zpool', 'destroy', '-f', self.name, check=False)
            run('mount', '-i', '-t', 'zfs', self.name, directory)
            undo.callback(run, 'umount', '-l', directory)
            self.undo = undo.pop_all()

    def counters(self) -> Counters:
        return Counters(self.device)

    def settle(self) -> None:
        """Commits the open transaction group. syncfs(2) would only write the intent log."""
        run('zpool', 'sync', self.name)

    def power_cut(self) -> None:
        """Goes on with only what the device has received. The pool must be idle."""
        copy = self.image.with_suffix('.cut')
        run('cp', '--sparse=always', self.image, copy)
        run('umount', self.directory)
        run('zpool', 'export', self.name)
        run('cp', '--sparse=always', copy, self.image)
        copy.unlink()
        run('blockdev', '--flushbufs', self.device)
        run('zpool', 'import', '-f', '-o', 'cachefile=none', '-d', self.device, self.name)
        run('mount', '-i', '-t', 'zfs', self.name, self.directory)

    def close(self) -> None:
        with commit_timer(True), self.undo:  # an unmount can wait for the next commit
            self.settle()  # restarts the timer
