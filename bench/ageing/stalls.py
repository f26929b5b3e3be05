#!/usr/bin/env python3
"""Runs the large commands on a tree of 100,000 files, and prints for how long each of them holds up
another writer.

Needs root and a quiet machine. README.md here describes the method."""
import argparse
import io
import os
import sys
import tarfile
import threading
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
sys.path += [str(ROOT / name) for name in ('bench/cluster', 'tests/cluster', 'tests/lib')]
sys.dont_write_bytecode = True

import daemon  # noqa: E402
import harness  # noqa: E402
from growth_steps import Step, names  # noqa: E402
from versions import position  # noqa: E402

PAUSE_S = 0.01


def pack(path: Path, files: int) -> None:
    with tarfile.open(path, mode='w', format=tarfile.USTAR_FORMAT) as tar:
        for name in names(files):
            entry = tarfile.TarInfo(name)
            entry.size = len(name)
            tar.addfile(entry, io.BytesIO(name.encode()))


def steps(d: daemon.Daemon, files: int) -> Iterator[Step]:
    """The caller runs each command before it takes the next."""
    def step(text: str, title: str = '') -> Step:
        return f'`{text}`{title}', [places.get(word, word) for word in text.split()]

    places = {'DIR': str(d.mnt / 'app'), 'TAR': str(d.base / 'in.tar'),
              'FILE': str(d.base / 'backup'), 'EMPTY': position(d.status())}
    pack(d.base / 'in.tar', files)
    yield from map(step, ('load --merge TAR', 'backup FILE', 'scrub',
                          'diff DIR --from EMPTY', 'rule add names unique /app/*/*.conf',
                          'rule remove names'))
    places['WHEN'] = position(d.status())
    (d.mnt / 'app').rename(d.mnt / 'moved')
    yield step('revert DIR --to WHEN --yes', ' after `mv`')
    yield from map(step, ('rule add site mode /app owner=4242 --fix --expose',
                          'rule add site mode /app owner=0 --replace --fix --take-back --expose',
                          'rule remove site'))
    places['WHEN'] = position(d.status())
    yield from map(step, ('revert DIR --to EMPTY --yes', 'revert DIR --to WHEN --yes --expose',
                          'history forget DIR --all'))


def write_until(done: threading.Event, path: Path) -> float:
    longest = 0.0
    while not done.wait(PAUSE_S):
        began = time.monotonic()
        with open(path, 'w') as file:
            print(began, file=file, flush=True)
            os.fsync(file.fileno())
        longest = max(longest, time.monotonic() - began)
    return longest


def longest_wait(d: daemon.Daemon, words: list[str]) -> float:
    d.sync(checkpoint=True)  # of the command before
    done = threading.Event()
    with ThreadPoolExecutor(1) as pool:
        writer = pool.submit(write_until, done, d.mnt / 'other/state')
        try:
            d.coterie('--timeout', '10min', *words, timeout=600)
        finally:
            done.set()
    return writer.result()


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument('--bin', type=Path, default=ROOT / 'build/release/bin',
                        help='the directory of the programs')
    parser.add_argument('--files', type=int, default=100_000, metavar='N')
    parser.add_argument('--inner', action='store_true', help=argparse.SUPPRESS)
    options = parser.parse_args()
    daemon.BIN = options.bin.resolve()
    harness.enter_namespaces()
    d = daemon.Daemon(Path(harness.make_work(), 'images/tree'))
    harness.leave_orphans_behind()
    try:
        d.start()
        (d.mnt / 'other').mkdir()
        print('| command | longest wait: ms |\n|---|---:|')
        for title, words in steps(d, options.files):
            print(f'| {title} | {1000 * longest_wait(d, words):,.0f} |', flush=True)
        d.stop()
    finally:
        harness.remove_work()


if __name__ == '__main__':
    main()
