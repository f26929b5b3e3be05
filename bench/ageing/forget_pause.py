#!/usr/bin/env python3
"""Prints how long `coterie history forget` takes in a tree of 100,000 files, and the longest time
that it holds up another writer. Fails if that is over a second. Needs root."""
import argparse
import io
import random
import subprocess
import sys
import tarfile
import time
from pathlib import Path

ROOT = Path(__file__).resolve().parent.parent.parent
sys.path += [str(ROOT / 'tests/lib')]
sys.dont_write_bytecode = True

import daemon  # noqa: E402
import harness  # noqa: E402

FILES_PER_DIRECTORY, FILE_BYTES = 100, 300
PAUSE_MAX_SECONDS = 1


def populate(d: daemon.Daemon, files: int) -> None:
    r, archive = random.Random(0), d.base / 'input.tar'
    with tarfile.open(archive, mode='w', format=tarfile.USTAR_FORMAT) as tar:
        for n in range(files):
            entry = tarfile.TarInfo(f'app/{n // FILES_PER_DIRECTORY}/{n}.conf')
            entry.size = FILE_BYTES
            tar.addfile(entry, io.BytesIO(r.randbytes(FILE_BYTES // 2).hex().encode()))
    d.coterie('--timeout', '10min', 'load', '--merge', archive)


def measure(d: daemon.Daemon, *words: str | Path) -> tuple[float, float]:
    """The seconds of the command, and of the slowest write beside it."""
    d.sync(checkpoint=True)
    began, longest = time.monotonic(), 0.0
    with subprocess.Popen([daemon.BIN / 'coterie', '--run-dir', d.run_dir, '--timeout', '10min',
                           'history', 'forget', *words], stdout=subprocess.DEVNULL) as command:
        while command.poll() is None:
            before = time.monotonic()
            (d.mnt / 'heartbeat').write_text(str(before))
            longest = max(longest, time.monotonic() - before)
            time.sleep(0.01)
    if command.returncode != 0:
        sys.exit(f'coterie history forget has failed with status {command.returncode}')
    return time.monotonic() - began, longest


def run(d: daemon.Daemon, files: int) -> dict[str, tuple[float, float]]:
    populate(d, files)
    for text in 'secret', 'none':
        (d.mnt / 'password').write_text(text)
    return {'a file': measure(d, d.mnt / 'password'),
            'all files': measure(d, d.mnt / 'app', '--all')}


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument('--bin', type=Path, default=ROOT / 'build/bin', help='of the programs')
    parser.add_argument('--files', type=int, default=100_000)
    parser.add_argument('--inner', action='store_true', help=argparse.SUPPRESS)
    options = parser.parse_args()
    daemon.BIN = options.bin.resolve()
    harness.enter_namespaces()
    d = daemon.Daemon(Path(harness.make_work(), 'images', 'tree'))
    harness.leave_orphans_behind()
    try:
        d.start()
        try:
            figures = run(d, options.files)
        finally:
            d.stop()
    finally:
        harness.remove_work()
    for title, (seconds, pause) in figures.items():
        print(f'{title}: the command takes {seconds:.2f} s, the slowest write {pause:.2f} s')
    return int(any(pause > PAUSE_MAX_SECONDS for _, pause in figures.values()))


if __name__ == '__main__':
    sys.exit(main())
