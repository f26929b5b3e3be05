#!/usr/bin/env python3
"""Prints the MiB per day that an idle HA cluster's updates cost a ZFS pool. Run it through zfs.sh.

The real profile and pmxcfs run side by side by the clock, each on an idle and on a busy pool. One
file that is not lazy changes every ten minutes, so the profile refreshes config.db as often as it
ever does. On the busy pools, another program writes 4 KiB per second."""
import argparse
import os
import random
import sys
import tempfile
import time
from contextlib import ExitStack, closing
from pathlib import Path

sys.dont_write_bytecode = True
sys.path[:0] = [str(Path(__file__).resolve().parents[1] / d) for d in ('lib', 'amplification')]

import peer  # noqa: E402
from idle_cluster import FILES, TURN_SECONDS  # noqa: E402
from measure import KIB, MIB  # noqa: E402
from pool import Pool  # noqa: E402

# The status file, its writer's lock, and the seconds between updates.
WRITERS = [(f'nodes/node{n}/lrm_status', f'priv/lock/ha_agent_node{n}_lock', TURN_SECONDS)
           for n in (1, 2, 3)]
WRITERS.append(('ha/manager_status', 'priv/lock/ha_manager_lock', 2 * TURN_SECONDS))
REFRESH_MINUTES = 14


def replace(path: Path) -> None:
    new = path.with_name(path.name + '.tmp.1')
    new.write_bytes(random.randbytes(KIB))
    new.rename(path)


def prepare(tree: Path) -> None:
    for status, lock, _ in WRITERS:
        (tree / status).parent.mkdir(parents=True)
        (tree / lock).mkdir(parents=True)
    for i in range(FILES):
        replace(tree / f'file{i}')


def update(tree: Path, second: int) -> None:
    for offset, (status, lock, period) in enumerate(WRITERS):
        if second % period == offset:
            os.utime(tree / lock, (0, int(time.time()) + 1))
            replace(tree / status)
    if second % 600 == 0:
        replace(tree / 'file0')


def run(trees: list[Path], busy: list[Pool], minutes: float) -> None:
    began = time.monotonic()
    for second in range(round(minutes * 60)):
        for tree in trees:
            update(tree, second)
        for pool in busy:
            Path(pool.directory, 'bystander').write_bytes(random.randbytes(4 * KIB))
        time.sleep(max(0, began + second + 1 - time.monotonic()))
    if time.monotonic() - began > minutes * 60 * 1.02:
        sys.exit('the updates fell behind the clock; run this on a quieter machine')


def written(pool: Pool) -> int:
    pool.settle()
    return pool.counters().written


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument('--bin', type=Path, required=True, metavar='DIR')
    parser.add_argument('--pmxcfs', type=Path, required=True, metavar='PROGRAM')
    parser.add_argument('--minutes', type=float, default=2 * REFRESH_MINUTES,
                        help='to warm up both halves of the log, and again to measure')
    options = parser.parse_args()
    programs = {'Coterie': options.bin / 'coteried-pmxcfs', 'pmxcfs': options.pmxcfs}
    keys = [(name, busy) for name in programs for busy in (False, True)] + [('', True)]
    with tempfile.TemporaryDirectory() as work, ExitStack() as stack:
        pools = {key: stack.enter_context(closing(Pool(Path(work, str(i)), 8 << 30)))
                 for i, key in enumerate(keys)}
        trees = []
        for key in keys[:-1]:
            daemon = peer.Pmxcfs(programs[key[0]], pools[key].directory)
            stack.callback(daemon.process.wait)
            stack.callback(daemon.process.terminate)
            os.close(daemon.fd)
            prepare(daemon.mount)
            trees.append(daemon.mount)
        busy_pools = [pool for (_, busy), pool in pools.items() if busy]
        run(trees, busy_pools, options.minutes)
        before = {key: written(pool) for key, pool in pools.items()}
        run(trees, busy_pools, options.minutes)
        day = {key: (written(pool) - before[key]) / MIB * 24 * 60 / options.minutes
               for key, pool in pools.items()}
    print('| MiB per day | Coterie | pmxcfs |')
    for busy, label in (False, 'idle pool'), (True, f"added to a busy pool's {day['', True]:,.0f}"):
        cells = (f'{day[name, busy] - day.get(("", busy), 0):,.0f}' for name in programs)
        print(f'| {label} |', ' | '.join(cells), '|')


if __name__ == '__main__':
    main()
