#!/usr/bin/env python3
"""Three nodes replace a file of 1 KiB each, in one directory and in three, in alternating rounds.

Prints one line of JSON per layout: the median rate of all nodes together, its range, and its ratio
to the rate in three directories. Run as root; further arguments go to the daemons."""
import argparse
import json
import os
import statistics
import sys
import tempfile
import time
from concurrent.futures import ProcessPoolExecutor
from pathlib import Path

ROOT = Path(__file__).resolve().parent.parent.parent
sys.path[:0] = [str(ROOT / 'tests' / 'cluster'), str(ROOT / 'tests' / 'lib')]
sys.dont_write_bytecode = True

from cluster import Cluster  # noqa: E402

NODES = (1, 2, 3)
LAYOUTS = {'three directories': 'dir{0}/file', 'one directory': 'shared/file{0}',
           'one file': 'same/file'}


def replace(target: Path, node: int, count: int) -> None:
    temporary = target.with_name('new%d' % node)
    for _ in range(count):
        fd = os.open(temporary, os.O_WRONLY | os.O_CREAT | os.O_TRUNC, 0o644)
        os.write(fd, os.urandom(1024))
        os.close(fd)
        os.rename(temporary, target)


def rate(pool: ProcessPoolExecutor, targets: list[Path], count: int) -> float:
    began = time.monotonic()
    list(pool.map(replace, targets, NODES, [count] * len(NODES)))
    return count * len(NODES) / (time.monotonic() - began)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument('--bin', required=True, help='directory of coteried and coterie')
    parser.add_argument('--rounds', type=int, default=7)
    parser.add_argument('--count', type=int, default=500, help='replaces per node and round')
    options, daemon_options = parser.parse_known_args()
    rates: dict[str, list[float]] = {name: [] for name in LAYOUTS}
    with tempfile.TemporaryDirectory(prefix='coterie-bench-') as work:
        c = Cluster(Path(work) / 'cluster', options.bin, options=daemon_options)
        try:
            c.up()
            with ProcessPoolExecutor(len(NODES)) as pool:
                for _ in range(options.rounds):
                    for name, pattern in LAYOUTS.items():
                        targets = [c.mnt(n) / pattern.format(n) for n in NODES]
                        for target in targets:
                            target.parent.mkdir(exist_ok=True)
                        rates[name].append(rate(pool, targets, options.count))
        finally:
            c.down()
    apart = statistics.median(rates['three directories'])
    for name, values in rates.items():
        median = statistics.median(values)
        print(json.dumps({'name': name, 'per_s': round(median), 'min': round(min(values)),
                          'max': round(max(values)), 'ratio': round(median / apart, 2)}))


if __name__ == '__main__':
    main()
