#!/usr/bin/env python3
"""Measures how long `coterie backup` holds a writer. Needs root.

A standalone tree gets 1,000,000 empty files. One client replaces a file of 1 KiB beside them
without a break. Its longest replace is taken during each backup, and during as long a time without
one. Fails if the median during backups is 100 ms or more."""
import argparse
import os
import signal
import statistics
import subprocess
import sys
import tempfile
import time
from pathlib import Path
from typing import Callable

PAUSE_MAX_S = 0.1


def fill(tree: Path, files: int, directories: int) -> None:
    for d in range(directories):
        (tree / f'd{d}').mkdir()
        fd = os.open(tree / f'd{d}', os.O_RDONLY)
        for i in range(d, files, directories):
            os.mknod(f'file-{i}', dir_fd=fd)
        os.close(fd)


def longest_replace(directory: Path, until: Callable[[], bool]) -> float:
    longest = 0.0
    while not until():
        began = time.monotonic()
        (directory / 'new').write_bytes(os.urandom(1024))
        os.rename(directory / 'new', directory / 'written')
        longest = max(longest, time.monotonic() - began)
    return longest


def one_round(directory: Path, backup: list[str]) -> tuple[float, float, float]:
    """The longest replace with and without a backup, and how long the backup took."""
    began = time.monotonic()
    with subprocess.Popen(backup, stdout=subprocess.DEVNULL) as process:
        during = longest_replace(directory, lambda: process.poll() is not None)
    if process.returncode != 0:
        sys.exit('backup.py: the backup failed')
    took = time.monotonic() - began
    return during, longest_replace(directory, lambda: time.monotonic() > began + 2 * took), took


def spread(seconds: tuple[float, ...]) -> str:
    return (f'{statistics.median(seconds) * 1e3:.0f} ms '
            f'({min(seconds) * 1e3:.0f} to {max(seconds) * 1e3:.0f})')


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument('--bin', type=Path, default=Path('build/release/bin'), help='the programs')
    parser.add_argument('--files', type=int, default=1_000_000)
    parser.add_argument('--directories', type=int, default=1)
    parser.add_argument('--rounds', type=int, default=5)
    parser.add_argument('--db', type=Path, help='keep the tree here, and reuse it if it exists')
    args = parser.parse_args()
    if min(args.files, args.directories, args.rounds) < 1:
        parser.error('--files, --directories and --rounds must be at least 1')
    if not (args.bin / 'coteried').exists():
        parser.error(f'no coteried in {args.bin}; build it, or give --bin')
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))  # the daemon is stopped
    with tempfile.TemporaryDirectory(dir='/var/tmp') as name:
        work = Path(name)
        tree = work / 'mnt'
        coterie = [str(args.bin / 'coterie'), '--run-dir', str(work / 'run'), '--timeout', '120']
        tree.mkdir()
        subprocess.run([args.bin / 'coteried', '--standalone', '--db', args.db or work / 'tree.db',
                        '--run-dir', work / 'run', tree], check=True)
        try:
            if not (tree / 'd0').exists():
                fill(tree, args.files, args.directories)
            subprocess.run([*coterie, 'sync', '--checkpoint'], check=True)
            inodes = os.statvfs(tree).f_files - os.statvfs(tree).f_ffree
            backup = [*coterie, 'backup', '--replace', str(work / 'backup')]
            during, without, took = zip(*(one_round(tree / 'd0', backup)
                                          for _ in range(args.rounds)))
        finally:
            subprocess.run([*coterie, 'stop'], check=True)
    print(f'{inodes} inodes, {args.rounds} backups of {spread(took)}: longest replace '
          f'{spread(during)}, without a backup {spread(without)}')
    return 0 if statistics.median(during) < PAUSE_MAX_S else 1


if __name__ == '__main__':
    sys.exit(main())
