#!/usr/bin/env python3
"""Measures the pause that callers see during `coterie restart`, or after kill -9. Needs root.

The tree has 10,000 files of 1 KiB, all known to the kernel and 1,000 of them open. One thread
writes and one reads without a break; the pause of a restart is their longest call. Fails if the
median pause is 500 ms or more; with --crash, 1 s."""
import argparse
import contextlib
import os
import signal
import statistics
import subprocess
import sys
import tempfile
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Callable, Iterator, NamedTuple

PAUSE_MAX_S = 0.5
CRASH_PAUSE_MAX_S = 1.0
QUICK_CRASH_S = 2.0  # crashes that follow each other sooner end the mount
CLUSTER_SH = Path(__file__).resolve().parents[1] / 'tools/cluster.sh'


class Target(NamedTuple):
    mounts: list[Path]  # the first one restarts
    restart: list[str]
    crash: list[str]  # kills the daemon and starts it again


def killing(run_dir: Path, start: list[str]) -> list[str]:
    return ['sh', '-c', 'kill -9 "$(cat "$0/coteried.pid")" && exec "$@"', str(run_dir), *start]


@contextlib.contextmanager
def standalone(programs: Path, work: Path) -> Iterator[Target]:
    coterie = [str(programs / 'coterie'), '--run-dir', str(work / 'run')]
    (work / 'mnt').mkdir()
    start = [str(programs / 'coteried'), '--standalone', '--db', str(work / 'tree.db'),
             '--run-dir', str(work / 'run'), str(work / 'mnt')]
    subprocess.run(start, check=True)
    try:
        yield Target([work / 'mnt'], [*coterie, 'restart'], killing(work / 'run', start))
    finally:
        subprocess.run([*coterie, 'stop'], check=True)


@contextlib.contextmanager
def cluster(programs: Path, work: Path) -> Iterator[Target]:
    script = [str(CLUSTER_SH), '--dir', str(work / 'cluster')]
    os.environ['COTERIE_BIN'] = str(programs)
    try:
        subprocess.run([*script, 'up', '3'], check=True, stdout=subprocess.DEVNULL)
        inits = [int((work / f'cluster/node{n}/init.pid').read_text()) for n in (1, 2)]
        yield Target([Path(f'/proc/{pid}/root/mnt') for pid in inits],
                     [*script, 'exec', '1', str(programs / 'coterie'), 'restart'],
                     [*script, 'exec', '1', *killing(Path('/run/coterie'), [
                         'coteried', '--db', '/var/lib/coterie/tree.db', '/mnt'])])
    finally:
        subprocess.run([*script, 'down'], check=True, stdout=subprocess.DEVNULL)


def longest_call(calls: list[Callable[[], object]], restart: list[str],
                 may_fail: tuple[type[OSError], ...]) -> float:
    """Repeats each call in a thread of its own for as long as the restart takes."""
    stop = threading.Event()
    longest: list[float] = []

    def repeat(call: Callable[[], object]) -> None:
        seconds = 0.0
        while not stop.wait(0.001):
            began = time.monotonic()
            with contextlib.suppress(*may_fail):
                call()
            seconds = max(seconds, time.monotonic() - began)
        longest.append(seconds)

    threads = [threading.Thread(target=repeat, args=(call,)) for call in calls]
    for thread in threads:
        thread.start()
    try:
        subprocess.run(restart, check=True)
    finally:
        stop.set()
        for thread in threads:
            thread.join()
    if len(longest) < len(calls):
        sys.exit('restart.py: a call failed during the restart')
    return max(longest)


def writer(path: Path) -> Callable[[], object]:
    return lambda: path.write_bytes(os.urandom(100))


def measure(target: Target, files: int, restarts: int, crash: bool) -> list[float]:
    tree = target.mounts[0]
    paths = [tree / f'd{i % 100}' / f'f{i}' for i in range(files)]
    for directory in {path.parent for path in paths}:
        directory.mkdir()
    with ThreadPoolExecutor(32) as pool:
        list(pool.map(Path.write_bytes, paths, (os.urandom(1024) for _ in paths)))
    calls = [writer(mount / f'written{i}') for i, mount in enumerate(target.mounts)]
    # Another process holds them: each child of this one would close them, which is a request.
    held = [os.open(path, os.O_RDONLY) for path in paths[:1000]]
    with subprocess.Popen(['sleep', 'infinity'], pass_fds=held) as holder:
        for fd in held:
            os.close(fd)
        try:
            pauses = []
            for _ in range(restarts):
                time.sleep(QUICK_CRASH_S if crash else 0)
                pauses.append(longest_call([*calls, paths[-1].read_bytes],
                                           target.crash if crash else target.restart,
                                           (OSError,) if crash else ()))
            if Path(f'/proc/{holder.pid}/fd/{held[0]}').read_bytes() != paths[0].read_bytes():
                sys.exit('restart.py: an open file has changed')
            return pauses
        finally:
            holder.kill()


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument('--bin', type=Path, default=Path('build/release/bin'), help='the programs')
    parser.add_argument('--cluster', action='store_true',
                        help='three nodes, with a writer on a second one too')
    parser.add_argument('--crash', action='store_true',
                        help='kill -9 and a start in place of each restart')
    parser.add_argument('--files', type=int, default=10000)
    parser.add_argument('--restarts', type=int, default=20)
    args = parser.parse_args()
    if args.files < 1 or args.restarts < 1:
        parser.error('--files and --restarts must be at least 1')
    if not (args.bin / 'coteried').exists():
        parser.error(f'no coteried in {args.bin}; build it, or give --bin')
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))  # the daemons are stopped
    with tempfile.TemporaryDirectory(dir='/var/tmp') as work:
        with (cluster if args.cluster else standalone)(args.bin.resolve(), Path(work)) as target:
            pauses = measure(target, args.files, args.restarts, args.crash)
    median = statistics.median(pauses)
    print(f'{args.files} files, {args.restarts} restarts: pause {median * 1e3:.0f} ms (median), '
          f'{min(pauses) * 1e3:.0f} to {max(pauses) * 1e3:.0f} ms')
    return 0 if median < (CRASH_PAUSE_MAX_S if args.crash else PAUSE_MAX_S) else 1


if __name__ == '__main__':
    sys.exit(main())
