#!/usr/bin/env python3
"""Prints the MiB per day that Proxmox VE's idle daemons cost the disk of one node.

The profile and pmxcfs run side by side by the clock, each on a filesystem of its own and in local
mode, where one daemon gets the updates of all nodes. bench/README.md has the method. For ZFS, run
this through tests/kernels/zfs.sh."""
import argparse
import dataclasses
import itertools
import random
import re
import subprocess
import sys
import tempfile
import time
from collections.abc import Sequence
from contextlib import ExitStack
from pathlib import Path
from typing import TypeAlias

sys.dont_write_bytecode = True
sys.path += [str(Path(__file__).resolve().parents[1] / 'tests' / d)
             for d in ('lib', 'amplification')]

import peer  # noqa: E402
import writeback  # noqa: E402
from machine import Image  # noqa: E402
from measure import KIB, MIB  # noqa: E402
from pool import Pool  # noqa: E402
from proxmox_idle import DAY, EDIT_SECONDS, PATTERNS, Pattern  # noqa: E402

WARM_UP = 60  # until the filesystems have written back what the preparation changed
AGE = 900  # seconds of updates that come first, without pauses; they fill the history
Disk: TypeAlias = Image | Pool


class Run:
    """One program with one pattern."""

    def __init__(self, program: Path, pattern: Pattern, disk: Disk) -> None:
        self.program, self.pattern, self.disk = program, pattern, disk
        self.daemon = peer.Pmxcfs(program, disk.directory)
        self.tree = self.daemon.mount

    def close(self) -> None:
        """pmxcfs is killed, because it can hang after SIGTERM."""
        if self.checkpoints() is not None:
            self.daemon.process.terminate()
            self.daemon.process.wait()
        self.daemon.close()

    def checkpoints(self) -> int | None:
        """None for pmxcfs."""
        metrics = self.tree / '.coterie/metrics'
        if not metrics.exists():
            return None
        return int(re.findall(r'^coterie_checkpoints\S* (\d+)', metrics.read_text(), re.M)[0])

    def coterie(self, *words: str) -> None:
        """Does nothing for pmxcfs."""
        if self.checkpoints() is not None:
            subprocess.run(['nsenter', '-t', str(self.daemon.process.pid), '-m',
                            self.program.with_name('coterie'), *words],
                           stdout=sys.stderr, check=True)


def written(disk: Disk) -> int:
    disk.settle()
    return int(disk.counters().written)


def play(runs: Sequence[Run], busy: Sequence[Disk], seconds: int) -> None:
    began = time.monotonic()
    for second in range(seconds):
        for run in runs:
            run.pattern.update(run.tree, second)
        for disk in busy:
            Path(disk.directory, 'bystander').write_bytes(random.randbytes(4 * KIB))
        time.sleep(max(0, began + second + 1 - time.monotonic()))
    if time.monotonic() - began > seconds * 1.02 + 2:
        sys.exit('the updates fell behind the clock; run this on a quieter machine')


def measure(runs: Sequence[Run], busy: Sequence[Disk], seconds: int) -> dict[Disk, float]:
    """MiB per day. A daemon that has made no checkpoint by itself is charged one."""
    for run in runs:
        run.pattern.prepare(run.tree)
        for second in range(AGE):
            run.pattern.update(run.tree, second)
    play(runs, busy, WARM_UP)
    for run in runs:
        run.coterie('sync', '--checkpoint')
    checkpoints = {run: run.checkpoints() for run in runs}
    before = {disk: written(disk) for disk in {*busy, *(run.disk for run in runs)}}
    play(runs, busy, seconds)
    for run in runs:
        if run.checkpoints() == checkpoints[run]:
            run.coterie('sync', '--checkpoint')
    return {disk: (written(disk) - first) * DAY / seconds / MIB for disk, first in before.items()}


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
    parser.add_argument('--seconds', type=int, default=6 * EDIT_SECONDS,
                        help='how long to measure (default: %(default)s)')
    return parser.parse_args()


def main() -> None:
    def new_disk() -> Disk:
        place = work / str(len(disks))
        if o.fs == 'zfs':
            disks.append(Pool(place, 8 << 30))
        else:
            disks.append(Image(place, 512 * MIB, o.fs, mount_options=o.mount_options))
        stack.callback(disks[-1].close)
        return disks[-1]

    o = parse_arguments()
    builds = {'the profile': o.bin, 'baseline': o.baseline}
    programs = {name: path / 'coteried-pmxcfs' for name, path in builds.items() if path}
    if o.pmxcfs:
        programs['pmxcfs'] = o.pmxcfs
    rows = o.only or list(PATTERNS)
    disks: list[Disk] = []
    runs: dict[tuple[str, str], Run] = {}
    with ExitStack() as stack:
        work = Path(stack.enter_context(tempfile.TemporaryDirectory()))
        for row, name in itertools.product(rows, programs):
            pattern = dataclasses.replace(PATTERNS[row], files=o.files)
            run = runs[row, name] = Run(programs[name].resolve(), pattern, new_disk())
            stack.callback(run.close)
            for setting in o.set:
                run.coterie('set', setting)
        without_daemon = new_disk()
        if o.fs != 'zfs':
            print(writeback.statement(), file=sys.stderr)
            stack.enter_context(writeback.as_by_default([Path(d.directory) for d in disks]))
        day = measure(list(runs.values()), disks if o.busy else [], o.seconds)
    print(f'| MiB per node and day on {o.fs} |', ' | '.join(programs), '|')
    print('|---|' + '---:|' * len(programs))
    for row in rows:
        added = (day[runs[row, name].disk] - day.get(without_daemon, 0) for name in programs)
        print(f'| {row} |', ' | '.join(f'{mib:,.0f}' for mib in added), '|')


if __name__ == '__main__':
    main()
