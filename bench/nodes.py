#!/usr/bin/env python3
"""Measures writes and a cold start in clusters of 3, 5 and 9 nodes on this machine. Needs root.

Prints one row per size. All nodes share this machine's processors, so times grow with the number
of nodes even where they would not on separate machines. Compare them with corosync's own ping."""
import argparse
import json
import signal
import statistics
import subprocess
import sys
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

ROOT = Path(__file__).resolve().parents[1]
sys.path[:0] = [str(ROOT / 'tests/cluster'), str(ROOT / 'tests/lib')]
sys.dont_write_bytecode = True

from cluster import Cluster  # noqa: E402

COLUMNS = ('nodes', 'CPG ping, ms', 'replace 1 KiB, p50 / p99, ms', 'in pings',
           'all nodes at once, replaces/s', 'cold start of daemons, s',
           'with corosync, s')


def build_clients(work: Path) -> None:
    for argv in (('cluster/cpgclient.c', 'cluster/timed.c', '-lcpg'), ('fsload.c', '-lpthread')):
        subprocess.run(['cc', '-O2', '-o', work / Path(argv[0]).stem, *argv], cwd=ROOT / 'bench',
                       check=True)


def ping_us(c: Any, work: Path) -> float:
    command = ['nsenter', '-t', str(c.init_pid(1)), '-m', '-n', '--', str(work / 'cpgclient'),
               '0.3', 'ping', '64', '1']
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                          bufsize=0) as client:
        assert client.stdin and client.stdout
        client.stdin.write(b'\n')  # starts the run; closing the pipe would end it
        report = json.loads(client.stdout.read().splitlines()[-1])
    return float(statistics.median(report['samples_us']))


def replace(work: Path, mount: Path, count: int) -> Any:
    return json.loads(subprocess.check_output(
        [work / 'fsload', mount, 'replace', '-n', str(count), '-s', '1024', '-f', '10', '-w', '5']))


def is_writable(mount: Path) -> bool:
    try:
        (mount / 'started').write_text(str(time.monotonic()))
    except OSError:
        return False
    return True


def cold_start(c: Any, nodes: range, with_corosync: bool) -> float:
    """From starting all nodes at once until each has written."""
    def stop(node: int) -> None:
        if with_corosync:
            c.shutdown(node)
        else:
            c.coterie(node, 'stop')

    def start(node: int) -> None:
        if with_corosync:
            c.script('start', node, 'corosync')
        c.script('start', node, 'daemon')
        c.wait(lambda: is_writable(c.mnt(node)), 60, f'node {node} is writable')

    with ThreadPoolExecutor(len(nodes)) as pool:
        list(pool.map(stop, nodes))
        began = time.monotonic()
        list(pool.map(start, nodes))
    took = time.monotonic() - began
    c.wait_equal()
    return took


def measure(c: Any, work: Path, count: int, rounds: int) -> list[str]:
    nodes = range(1, c.count + 1)
    pings, alone, together = [], [], []
    for _ in range(rounds):
        pings.append(ping_us(c, work))
        alone.append(replace(work, c.mnt(1), count))
        with ThreadPoolExecutor(c.count) as pool:
            together.append(sum(pool.map(
                lambda n: float(replace(work, c.mnt(n), count // 2)['per_s']), nodes)))
    for i in range(100):
        c.write(1, f'file{i}', f'{i:1024}')
    starts = [statistics.median(cold_start(c, nodes, with_corosync) for _ in range(rounds))
              for with_corosync in (False, True)]
    ping = statistics.median(pings) / 1e3
    p50, p99 = (statistics.median(r[key] for r in alone) / 1e3 for key in ('p50_us', 'p99_us'))
    return [str(c.count), f'{ping:.2f}', f'{p50:.1f} / {p99:.1f}', f'{p50 / ping:.1f}',
            f'{statistics.median(together):.0f}', *(f'{s:.1f}' for s in starts)]


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument('--bin', type=Path, default=Path('build/release/bin'), help='the programs')
    parser.add_argument('--count', type=int, default=100, help='replaces per round')
    parser.add_argument('--rounds', type=int, default=3)
    parser.add_argument('sizes', nargs='*', type=int, default=[3, 5, 9], metavar='NODES')
    args = parser.parse_args()
    if args.count < 2 or min(args.rounds, *args.sizes) < 1:
        parser.error('--count must be at least 2, --rounds and NODES at least 1')
    if not (args.bin / 'coteried').exists():
        parser.error(f'no coteried in {args.bin}; build it, or give --bin')
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))  # the cluster is taken down
    print('|', ' | '.join(COLUMNS), '|', flush=True)
    with tempfile.TemporaryDirectory(dir='/var/tmp') as name:
        work = Path(name)
        build_clients(work)
        for size in args.sizes:
            c = Cluster(work / 'cluster', args.bin, size)
            try:
                c.up()
                print('|', ' | '.join(measure(c, work, args.count, args.rounds)), '|', flush=True)
            except AssertionError:
                print(c.logs() if c.is_up else '', file=sys.stderr)
                raise
            finally:
                c.down()


if __name__ == '__main__':
    main()
