#!/usr/bin/env python3
"""Prints the MiB per day that Proxmox VE's idle daemons cost the disk of one node.

The profile and pmxcfs run side by side by the clock, each on a filesystem of its own and in local
mode, where one daemon gets the updates of all nodes. The profile is also charged the share of its
next flush and checkpoint that has accrued, so the result does not depend on the run's length.
bench/README.md has the method. For ZFS, run this through tests/kernels/zfs.sh."""
import argparse
import dataclasses
import itertools
import random
import sys
import tempfile
import time
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing, contextmanager
from pathlib import Path
from typing import TypeAlias

sys.dont_write_bytecode = True
sys.path += [str(Path(__file__).resolve().parents[1] / 'tests' / d)
             for d in ('lib', 'amplification')]

import writeback  # noqa: E402
from machine import Image  # noqa: E402
from measure import KIB, MIB  # noqa: E402
from pool import Pool  # noqa: E402
from proxmox_host import Host  # noqa: E402
from proxmox_idle import DAY, EDIT_SECONDS, PATTERNS, Pattern  # noqa: E402

WARM_UP = 90  # until the filesystems have written back what the preparation changed
# Seconds of updates that come first, without pauses, and fill the history. An edit is due next.
AGE = 7 * EDIT_SECONDS // 2
Disk: TypeAlias = Image | Pool
# For each kind of write that the profile puts off: the counter that shows it, and the bytes that
# accrue per second until it happens.
Accruals: TypeAlias = dict[str, float]


def written(disk: Disk) -> int:
    """syncfs(2) would also write the times that lazytime keeps back for half a day."""
    if isinstance(disk, Image) and disk.fs == 'ext4':
        writeback.run_timers(disk)
    else:
        disk.settle()
    return int(disk.counters().written)


class Run:
    """One program with one pattern. Its clock counts the pattern's seconds."""

    def __init__(self, host: Host, pattern: Pattern, disk: Disk) -> None:
        self.host, self.pattern, self.disk = host, pattern, disk
        self.second = 0
        self.changes = {'log_bytes': (0, 0), 'checkpoints': (0, 0)}  # the last value and its second
        pattern.prepare(host.mount)

    def step(self) -> None:
        self.pattern.update(self.host.mount, self.second)
        self.second += 1

    def watch(self) -> None:
        values = self.host.counters()
        for counter, (last, _) in self.changes.items():
            if values[counter] != last:
                self.changes[counter] = values[counter], self.second

    def charged(self, accruals: Accruals) -> float:
        """The bytes that the device has got, and those that have accrued since."""
        self.watch()
        return written(self.disk) + sum(rate * (self.second - self.changes[counter][1])
                                        for counter, rate in accruals.items())

    def replay(self, seconds: int, flush_seconds: int) -> int:
        """Plays without pauses, and does the work of the daemon's timers. Ends early at a
        checkpoint, and returns the seconds played."""
        began = flushed = self.second
        checkpoints = self.host.count('checkpoints')
        while self.second - began < seconds:
            if self.pattern.has_edit(self.second):
                self.host.edit(self.step)
                flushed = self.second
            else:
                self.step()
            if self.second - flushed >= flush_seconds:
                self.host.flush()
                flushed = self.second
            if (self.second == flushed or self.second % 60 == 0) and \
                    self.host.count('checkpoints') > checkpoints:
                break
        return self.second - began

    def cost(self, action: Callable[[], object]) -> int:
        before = written(self.disk)
        action()
        self.host.flush()
        return written(self.disk) - before


def find_accruals(run: Run) -> Accruals:
    """Replays two cycles between checkpoints, which would take hours by the clock. The first gives
    their length. The second stops shortly before its end, where a checkpoint is measured alone."""
    flush_seconds = run.host.lazy_seconds()
    run.host.checkpoint()
    cycle = run.replay(30 * DAY, flush_seconds)
    accruals = {}
    if not run.pattern.edits or cycle > EDIT_SECONDS:  # or else every run has whole cycles
        length = cycle
        while True:
            length = length * 19 // 20
            run.host.checkpoint()
            if run.replay(length, flush_seconds) == length:
                break
        run.host.flush()
        accruals['checkpoints'] = run.cost(run.host.checkpoint) / length
    if not run.pattern.edits:  # or else the log is flushed in step with the edits
        length = min(flush_seconds, cycle // 2)
        accruals['log_bytes'] = run.cost(lambda: run.replay(length, flush_seconds)) / length
    print(f'{run.host.command.parent}, {run.pattern}: a checkpoint every {cycle:,} s; MiB per day:',
          {counter: round(rate * DAY / MIB, 1) for counter, rate in accruals.items()},
          file=sys.stderr)
    return accruals


def play(runs: Sequence[Run], busy: Sequence[Disk], seconds: int) -> None:
    began = time.monotonic()
    for second in range(seconds):
        for run in runs:
            run.step()
            run.watch()
        for disk in busy:
            Path(disk.directory, 'bystander').write_bytes(random.randbytes(4 * KIB))
        time.sleep(max(0, began + second + 1 - time.monotonic()))
    if time.monotonic() - began > seconds * 1.02 + 2:
        sys.exit('the updates fell behind the clock; run this on a quieter machine')


def measure(runs: dict[Run, Accruals], busy: Sequence[Disk],
            lengths: Sequence[int]) -> Iterator[tuple[int, dict[Disk, float]]]:
    """MiB per day, after each of these numbers of seconds."""
    def charged() -> dict[Disk, float]:
        return ({disk: float(written(disk)) for disk in busy} |
                {run.disk: run.charged(accruals) for run, accruals in runs.items()})

    for run in runs:
        for _ in range(AGE):
            run.step()
    for run in runs:
        run.host.checkpoint()
        run.watch()
    play(list(runs), busy, WARM_UP)
    before = charged()
    for played, seconds in itertools.pairwise([0, *sorted(lengths)]):
        play(list(runs), busy, seconds - played)
        yield seconds, {disk: (now - before[disk]) * DAY / seconds / MIB
                        for disk, now in charged().items()}


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument('--bin', type=Path, default='build/release/bin', metavar='DIR')
    parser.add_argument('--baseline', type=Path, metavar='DIR', help='another build of Coterie')
    parser.add_argument('--pmxcfs', type=Path, metavar='PROGRAM')
    parser.add_argument('--fs', choices=('ext4', 'xfs', 'zfs'), default='ext4')
    parser.add_argument('--mount-options', default='', metavar='OPTIONS', help='not for ZFS')
    parser.add_argument('--set', action='append', default=[], metavar='NAME=VALUE',
                        help='for `coterie set`')
    parser.add_argument('--files', type=int, default=Pattern.files,
                        help="besides the guests' (default: %(default)s)")
    parser.add_argument('--only', choices=PATTERNS, action='append', metavar='ROW')
    parser.add_argument('--busy', action='store_true',
                        help='another program writes 4 KiB per second, which is subtracted')
    parser.add_argument('--seconds', type=int, nargs='+', default=[5 * EDIT_SECONDS],
                        help='how long to measure; each length prints a table (default: 1440)')
    options = parser.parse_args()
    options.only = options.only or list(PATTERNS)
    if any(PATTERNS[row].edits and length % EDIT_SECONDS
           for row in options.only for length in options.seconds):
        parser.error(f'rows with edits need --seconds to be a multiple of {EDIT_SECONDS}')
    return options


@contextmanager
def new_disk(o: argparse.Namespace) -> Iterator[Disk]:
    with tempfile.TemporaryDirectory() as work:
        place = Path(work, 'disk')
        if o.fs == 'zfs':
            disk = Pool(place, 8 << 30)
        else:
            disk = Image(place, 512 * MIB, o.fs, mount_options=o.mount_options)
        with closing(disk):
            yield disk


@contextmanager
def started(o: argparse.Namespace, row: str, program: Path, hurry: bool = False) -> Iterator[Run]:
    with new_disk(o) as disk, closing(Host(program.resolve(), disk.directory, hurry)) as host:
        for setting in o.set:
            host.coterie('set', setting)
        yield Run(host, dataclasses.replace(PATTERNS[row], files=o.files), disk)


def main() -> None:
    def accruals_of(row: str, name: str) -> Accruals:
        if name == 'pmxcfs':
            return {}
        with started(o, row, programs[name], hurry=True) as run:
            return find_accruals(run)

    o = parse_arguments()
    builds = {'the profile': o.bin, 'baseline': o.baseline}
    programs = {name: path / 'coteried-pmxcfs' for name, path in builds.items() if path}
    if o.pmxcfs:
        programs['pmxcfs'] = o.pmxcfs
    cells = list(itertools.product(o.only, programs))
    with ThreadPoolExecutor(len(cells)) as pool:
        accruals = list(pool.map(accruals_of, *zip(*cells)))
    with ExitStack() as stack:
        runs = {(row, name): stack.enter_context(started(o, row, programs[name]))
                for row, name in cells}
        without_daemon = stack.enter_context(new_disk(o))
        disks = [without_daemon, *(run.disk for run in runs.values())]
        if o.fs != 'zfs':
            print(writeback.statement(), file=sys.stderr)
            stack.enter_context(writeback.as_by_default([Path(d.directory) for d in disks]))
        for seconds, day in measure(dict(zip(runs.values(), accruals)), disks if o.busy else [],
                                    o.seconds):
            print(f'\n| MiB per node and day on {o.fs}, from {seconds} s |', ' | '.join(programs),
                  '|')
            print('|---|' + '---:|' * len(programs))
            for row in o.only:
                added = (day[runs[row, name].disk] - day.get(without_daemon, 0)
                         for name in programs)
                print(f'| {row} |', ' | '.join(f'{mib:,.1f}' for mib in added), '|', flush=True)


if __name__ == '__main__':
    main()
