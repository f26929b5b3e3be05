#!/usr/bin/env python3
"""Measures how long calls take on node 1 while node 3 is half dead, and prints a table.

Each row gets new daemons. A client overwrites a file of 1 KiB ten times a second, without or with
fsync, and the fault lasts for the whole row. Needs root."""
import argparse
import os
import signal
import statistics
import subprocess
import sys
import tempfile
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, contextmanager, nullcontext
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
sys.path += [str(ROOT / 'tests' / 'cluster'), str(ROOT / 'tests' / 'lib')]
sys.dont_write_bytecode = True

from cluster import Cluster  # noqa: E402
from contenders import (Coterie, Failure, Filesystem, Pmxcfs, Sandbox, child_of,  # noqa: E402
                        wait_for)


@contextmanager
def frozen(box: Sandbox) -> Iterator[None]:
    box.run('fsfreeze', '-f', '/var/lib')
    try:
        yield
    finally:
        box.run('fsfreeze', '-u', '/var/lib')


@contextmanager
def slow_flushes(box: Sandbox, ms: int) -> Iterator[None]:
    box.run('truncate', '-s', str(ms), '/run/flush-delay')  # see slowflush.c
    try:
        yield
    finally:
        box.run('rm', '/run/flush-delay')


@contextmanager
def starved(box: Sandbox) -> Iterator[None]:
    pid, done = child_of(box.daemons[0].pid), threading.Event()

    def resume() -> None:
        for process in (pid, box.daemons[0].pid):  # nsenter stops with its child
            os.kill(process, signal.SIGCONT)

    def starve() -> None:
        while not done.wait(0.2):
            os.kill(pid, signal.SIGSTOP)
            done.wait(3)
            resume()
    thread = threading.Thread(target=starve)
    thread.start()
    try:
        yield
    finally:
        done.set()
        thread.join()


FAULTS: dict[str, Callable[[Sandbox], AbstractContextManager[None]]] = {
    'healthy': lambda box: nullcontext(),
    'frozen filesystem': frozen,
    'flushes hang': lambda box: slow_flushes(box, 3600_000),
    'flushes take 1 s': lambda box: slow_flushes(box, 1000),
    'daemon runs 0.2 s in 3.2 s': starved}


def measure(path: Path, fsync: bool, seconds: float) -> str:
    times, failed, end = [], 0, time.monotonic() + seconds
    while (began := time.monotonic()) < end:
        try:
            with path.open('wb', buffering=0) as file:
                file.write(os.urandom(1024))
                if fsync:
                    os.fsync(file.fileno())
        except OSError:
            failed += 1
        times.append((time.monotonic() - began) * 1000)
        time.sleep(0.1)
    return (f'{statistics.mean(times):,.1f} / {max(times):,.0f}' +
            (f', {failed} failed' if failed else ''))


def cell(contender: Filesystem, cluster: Cluster, fault: str, fsync: bool, seconds: float) -> str:
    with contender:
        contender.start([cluster.init_pid(node) for node in (1, 2, 3)], cluster.dir.parent,
                        ['ext4 with `lazytime`'])
        wait_for(contender.is_ready, f'{contender.name} is writable on all nodes')
        with FAULTS[fault](contender.boxes[2]):
            return measure(contender.mount(contender.boxes[0]) / 'probe1', fsync, seconds)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument('--bin', type=Path, default=ROOT / 'build/release/bin', metavar='DIR')
    parser.add_argument('--pmxcfs', type=Path, metavar='PATH', help='a binary to compare with')
    parser.add_argument('--seconds', type=float, default=15, help='per row and program')
    options = parser.parse_args()
    contenders: list[Filesystem] = [
        Coterie('Coterie', options.bin.resolve()),
        Coterie('local', options.bin.resolve(), ['--acknowledge=local'])]
    if options.pmxcfs:
        contenders.append(Pmxcfs('pmxcfs', options.pmxcfs.resolve()))
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    with tempfile.TemporaryDirectory(prefix='coterie-bench-') as work:
        subprocess.run(['cc', '-shared', '-fPIC', '-o', f'{work}/slowflush.so',
                        ROOT / 'tests/cluster/membership/slowflush.c'], check=True)
        cluster = Cluster(Path(work, 'cluster'), options.bin.resolve())
        try:
            cluster.script('up', 3, '--no-daemon')
            os.environ['LD_PRELOAD'] = f'{work}/slowflush.so'
            print('| node 3 | call |', *(f'{c.name}: mean / longest, ms |' for c in contenders))
            print('|---|---|' + '---:|' * len(contenders))
            for fault in FAULTS:
                for call, fsync in (('write', False), ('write and fsync', True)):
                    cells = [cell(c, cluster, fault, fsync, options.seconds) for c in contenders]
                    print('|', ' | '.join([fault, call, *cells]), '|', flush=True)
        finally:
            cluster.down()


if __name__ == '__main__':
    try:
        main()
    except Failure as failure:
        sys.exit(f'sick.py: {failure}')
