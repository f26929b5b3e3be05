#!/usr/bin/env python3
"""What replacing a file costs the disk with the pmxcfs profile, by size: in isolated edits and in
bursts. Runs `coterie bench sizes` on a new ext4 for each figure, and exits with 1 if a bound is
exceeded. bench/README.md has the method. Needs root, loop devices and FUSE."""
import argparse
import contextlib
import itertools
import json
import math
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import NamedTuple

HERE = Path(__file__).resolve().parent
sys.dont_write_bytecode = True
sys.path[:0] = [str(HERE), str(HERE.parent / 'lib')]

import daemon  # noqa: E402
import harness  # noqa: E402
import machine  # noqa: E402
import writeback  # noqa: E402
from measure import KIB, MIB  # noqa: E402
from proxmox_host import Host  # noqa: E402
from proxmox_idle import Pattern  # noqa: E402
from report import size_name  # noqa: E402

ISOLATED, BURST = 'isolated', 'burst'
KINDS, PMXCFS = ('random', 'text'), 'pmxcfs'
SIDE_BY_SIDE = 12  # isolated edits mostly wait for the daemon's timer
BURST_ATTEMPTS = 3
PAUSE_SECONDS = 110  # for a refresh of config.db, and then two rounds of the kernel's write-back

# KiB per replace: the bounds for random bytes and for text, and what pmxcfs 9.1.6 writes.
BOUNDS = {
    ISOLATED: {128: (28, 28, 56), KIB: (29, 28, 70), 4 * KIB: (42, 31, 88), 8 * KIB: (56, 34, 103),
               16 * KIB: (84, 44, 131), 24 * KIB: (88, 50, 157), 32 * KIB: (109, 60, 189),
               48 * KIB: (153, 76, 250), 64 * KIB: (200, 94, 315), 75000: (232, 101, 360),
               96 * KIB: (305, 101, 457), 128 * KIB: (417, 117, 612), 256 * KIB: (760, 220, 1623),
               512 * KIB: (1330, 500, 4803), MIB: (2450, 810, 15944)},
    BURST: {128: (2.0, 2.0, 30), KIB: (4.9, 3.2, 39), 4 * KIB: (10.6, 5.3, 62),
            8 * KIB: (19.5, 7.2, 79), 16 * KIB: (37, 12, 112), 32 * KIB: (73, 22, 170),
            64 * KIB: (145, 42, 312), 128 * KIB: (290, 82, 565), 256 * KIB: (575, 168, 1632),
            512 * KIB: (1150, 325, 4666), MIB: (2280, 630, 15852)},
}
# Of an isolated edit up to 1 KiB: one for the log, one for config.db, two for ext4's commit, and
# those of checkpoints.
SMALL_FLUSHES = 4.2


def share_of_pmxcfs(size: int) -> float:
    """The most that the profile may write."""
    return 0.5 if size <= KIB else 0.75


assert all(max(ours) <= theirs * share_of_pmxcfs(size)
           for rows in BOUNDS.values() for size, (*ours, theirs) in rows.items())


class Cell(NamedTuple):
    pattern: str
    size: int
    column: str
    program: Path
    kind: str  # of the content


class Cost(NamedTuple):
    """Per replace."""
    kib: float
    flushes: float
    saved: dict  # all that the command has printed


def measure(cell: Cell, options: argparse.Namespace) -> Cost:
    """Unless it runs by the clock, the timers of ext4 and of the daemon's flushes are off, because
    a busy machine would let them fire more often. The files have a history, as real ones do."""
    words = ['--pattern', cell.pattern, '--content', cell.kind, '--sizes', cell.size,
             '--edits', options.edits, '--versions']
    with contextlib.ExitStack() as stack:
        place = stack.enter_context(tempfile.TemporaryDirectory(dir=harness.WORK))
        stack.enter_context(machine.Image(
            place, 512 * MIB, mount_options='' if options.by_the_clock else 'commit=3600'))
        # An older build may lack the command that refreshes config.db at once.
        hurry = cell.column.startswith('baseline') and cell.pattern == ISOLATED
        host = Host(cell.program, place, hurry=hurry and not options.by_the_clock)
        stack.callback(host.close)
        if options.by_the_clock:
            stack.enter_context(writeback.as_by_default([Path(place)]))
            words += ['--pause', PAUSE_SECONDS]
        else:
            host.coterie('set', 'commit_interval=1h')
        Pattern(ha=False, edits=False).prepare(host.mount)
        saved = host.bench_sizes(options.bin, 'nodes/node1', *words)
    result, = saved['results']
    return Cost(result['disk_bytes'] / KIB, result['flushes'], saved)


def draw(options: argparse.Namespace, costs: dict[Cell, Cost]) -> None:
    """Joins the figures of each program into one saved result."""
    command = [options.bin / 'coterie', 'bench', 'sizes', '--svg', options.chart]
    for columns in (KINDS, (PMXCFS,)):
        parts = [cost.saved for cell, cost in costs.items() if cell.column in columns]
        file = Path(harness.WORK) / f'{columns[0]}.json'
        file.write_text(json.dumps(parts[0] | {'results': [p['results'][0] for p in parts]}))
        command += ['--load', file]
    subprocess.run(command, check=True, stdout=subprocess.DEVNULL)


def faults(costs: dict[Cell, Cost]) -> Iterator[str]:
    theirs = {cell[:2]: cost.kib for cell, cost in costs.items() if cell.column == PMXCFS}
    for cell, cost in costs.items():
        if cell.column not in KINDS:
            continue
        what = f'{cell.pattern}, {size_name(cell.size)}, {cell.kind}'
        bound = theirs.get(cell[:2], math.inf) * share_of_pmxcfs(cell.size)
        if cell.size in BOUNDS[cell.pattern]:
            bound = min(bound, BOUNDS[cell.pattern][cell.size][KINDS.index(cell.kind)])
        if cost.kib > bound:
            yield f'{what}: {cost.kib:.1f} KiB per replace, at most {bound:.1f} wanted'
        if cell.pattern == ISOLATED and cell.size <= KIB and cost.flushes > SMALL_FLUSHES:
            yield f'{what}: {cost.flushes:.1f} flushes per replace, at most {SMALL_FLUSHES} wanted'


def repeat_bursts(costs: dict[Cell, Cost], options: argparse.Namespace) -> None:
    """On a busy machine, a burst sometimes takes further transactions of the database, and 100 to
    350 KiB more. One that exceeds its bound is therefore measured again, with nothing beside it."""
    for _ in range(BURST_ATTEMPTS - 1):
        for cell, cost in costs.items():
            if cell.pattern == BURST and any(faults({cell: cost})):
                print(f'repeating the burst of {size_name(cell.size)}, {cell.kind}', flush=True)
                costs[cell] = min(cost, measure(cell, options), key=lambda c: c.kib)


def print_table(pattern: str, costs: dict[Cell, Cost]) -> None:
    columns = dict.fromkeys(cell.column for cell in costs)
    print(f'\n| {pattern}: KiB / flushes |', ' | '.join(columns), '|')
    print('|---:|' + '---:|' * len(columns))
    for size in sorted({cell.size for cell in costs if cell.pattern == pattern}):
        row = (cost for cell, cost in costs.items() if cell[:2] == (pattern, size))
        print(f'| {size_name(size)} |',
              ' | '.join(f'{cost.kib:,.1f} / {cost.flushes:.2f}' for cost in row), '|')


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument('--bin', type=Path, default=daemon.BIN, metavar='DIR')
    parser.add_argument('--baseline', type=Path, metavar='DIR', help='another build of Coterie')
    parser.add_argument('--pmxcfs', type=Path, metavar='PROGRAM')
    parser.add_argument('--sizes', type=int, nargs='+', metavar='BYTES',
                        help='others than these have only --pmxcfs as a bound')
    parser.add_argument('--edits', type=int, default=200,
                        help='the most isolated edits that share the last checkpoint; fewer than '
                             'a whole cycle overstate its cost (default: %(default)s)')
    parser.add_argument('--by-the-clock', action='store_true',
                        help=f'leave all timers on, and pause for {PAUSE_SECONDS} s')
    parser.add_argument('--chart', type=Path, metavar='FILE', help='draw an SVG; needs --pmxcfs')
    parser.add_argument('--inner', action='store_true', help=argparse.SUPPRESS)
    options = parser.parse_args()
    if options.chart and not options.pmxcfs:
        parser.error('--chart needs --pmxcfs')
    return options


def cells(options: argparse.Namespace, pattern: str) -> list[Cell]:
    """pmxcfs does not compress, so random bytes stand for both kinds."""
    columns = [(kind, options.bin / 'coteried-pmxcfs', kind) for kind in KINDS]
    if options.baseline:
        columns += [(f'baseline, {kind}', options.baseline / 'coteried-pmxcfs', kind)
                    for kind in KINDS]
    if options.pmxcfs:
        columns.append((PMXCFS, options.pmxcfs, 'random'))
    return [Cell(pattern, size, column, program.resolve(), kind)
            for size in options.sizes or BOUNDS[pattern] for column, program, kind in columns]


def run(options: argparse.Namespace) -> int:
    every = cells(options, ISOLATED) + cells(options, BURST)
    with ThreadPoolExecutor(len(every) if options.by_the_clock else SIDE_BY_SIDE) as pool:
        costs = dict(zip(every, pool.map(measure, every, itertools.repeat(options))))
    repeat_bursts(costs, options)
    for pattern in BOUNDS:
        print_table(pattern, costs)
    if options.chart:
        draw(options, costs)
    found = list(faults(costs))
    for fault in found:
        print('EXCEEDED ', fault)
    return 1 if found else 0


def main() -> int:
    options = parse_arguments()
    try:
        machine.need_fuse()
        machine.need_loop()
        harness.enter_namespaces()
    except machine.Skip as e:
        print(f'skipped: {e}')
        return 77
    harness.make_work()
    try:
        return run(options)
    finally:
        harness.remove_work()


if __name__ == '__main__':
    sys.exit(main())
