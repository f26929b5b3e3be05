#!/usr/bin/env python3
"""Prints the KiB that a replace costs at the device of a ZFS pool. Run it through zfs.sh.

Each contender has a pool of its own. ZFS commits every 5 s, so whoever is slower under emulation
would pay for more commits. Heartbeats and the profile's edits therefore run side by side by the
clock. For the other rows, the timers of ZFS and Coterie are off, and all contenders get commits at
the same points."""
import argparse
import itertools
import os
import random
import statistics
import sys
import tempfile
import time
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, closing, contextmanager
from functools import partial
from pathlib import Path

sys.dont_write_bytecode = True
sys.path[:0] = [str(Path(__file__).resolve().parents[1] / d) for d in ('lib', 'amplification')]

import daemon  # noqa: E402
from measure import KIB, MIB, replace, text  # noqa: E402
from pool import Pool, commit_timer  # noqa: E402
from proxmox_host import Host  # noqa: E402
from proxmox_idle import Pattern  # noqa: E402

LOG_HALF = 8 * MIB
BEATS, BEAT_SECONDS = 64, 6  # two records of the log
CYCLE_MAX = 60  # edits that share a checkpoint; small ones would take hours to bring it about
# The kernel writes mapped pages back within 35 s. Each edit is at another point between commits.
EDITS, EDIT_SECONDS = 8, 45.6


class Contender:
    """Has `fd`, the directory in which files are replaced."""

    def __init__(self, pool: Pool, directory: Path | str) -> None:
        self.pool = pool
        self.fd = os.open(directory, os.O_RDONLY)

    def update(self, name: str, data: bytes) -> None:
        replace(self, name, data)

    def flush(self) -> None:
        """Does what the contender's own timer would do."""

    def checkpoint(self) -> None:
        """Does the writes that the contender has put off."""

    def written(self) -> int:
        self.pool.settle()
        return self.pool.counters().written

    def close(self) -> None:
        os.close(self.fd)


class Floor(Contender):
    """Overwrites a plain file, and never flushes it."""

    def update(self, name: str, data: bytes) -> None:
        Path(self.pool.directory, name).write_bytes(data)


class Coterie(Contender):
    def __init__(self, pool: Pool, binaries: Path, timers: bool) -> None:
        daemon.BIN = binaries
        self.daemon = daemon.Daemon(pool.directory + '.daemon', db=pool.directory + '/tree.db',
                                    options=[] if timers else ['--commit-interval', '10min'])
        super().__init__(pool, self.daemon.start().mnt)

    def flush(self) -> None:
        os.fsync(self.fd)

    def checkpoint(self) -> None:
        self.daemon.sync(checkpoint=True)

    def close(self) -> None:
        super().close()
        self.daemon.stop()


class Proxmox(Contender):
    """pmxcfs or the profile."""

    def __init__(self, pool: Pool, program: Path) -> None:
        self.host = Host(program, pool.directory, hurry=True)
        super().__init__(pool, self.host.mount)

    def flush(self) -> None:
        self.host.flush()

    def checkpoint(self) -> None:
        self.host.checkpoint()

    def close(self) -> None:
        super().close()
        self.host.close()


@contextmanager
def started(options: argparse.Namespace, timers: bool) -> Iterator[list[Contender]]:
    """All contenders on all record sizes. Prints the head of their table."""
    with commit_timer(timers), ExitStack() as pools, ExitStack() as programs:
        work = Path(pools.enter_context(tempfile.TemporaryDirectory()))
        makers = {'Coterie': lambda pool: Coterie(pool, options.bin, timers)}
        if options.baseline:
            makers['baseline'] = lambda pool: Coterie(pool, options.baseline, timers)
        if options.pmxcfs:
            makers['pmxcfs'] = lambda pool: Proxmox(pool, options.pmxcfs)
        if timers:
            makers['plain file'] = lambda pool: Floor(pool, pool.directory)
        contenders = {}
        for size in options.recordsize:
            for name, make in makers.items():
                pool = Pool(work / str(len(contenders)), 8 << 30, [f'recordsize={size}'])
                pools.callback(pool.close)
                contenders[f'{name}, {size}'] = programs.enter_context(closing(make(pool)))
        print('| KiB per replace |', ' | '.join(contenders), '|')
        for contender in contenders.values():
            age(contender)
        yield list(contenders.values())


def age(contender: Contender) -> None:
    """Leaves old records in the logs. The zeros of a new log would be compressed away."""
    for _ in range(2):
        for _ in range(BEATS):
            contender.update('status', random.randbytes(KIB))
            contender.flush()
        contender.checkpoint()


@contextmanager
def row(contenders: Sequence[Contender], label: str, count: int, sharing: int) -> Iterator[None]:
    """Measures `count` updates. The checkpoint after them is shared by `sharing` updates."""
    before = [c.written() for c in contenders]
    yield
    after = [c.written() for c in contenders]
    cells = []
    for contender, first, last in zip(contenders, before, after):
        contender.checkpoint()
        cost = (last - first) / count + (contender.written() - last) / sharing
        cells.append(f'{cost / KIB:,.1f}')
    print(f'| {label} |', ' | '.join(cells), '|')


def heartbeats(contenders: Sequence[Contender]) -> None:
    with row(contenders, f'1 KiB every {BEAT_SECONDS} s', BEATS, LOG_HALF // (4 * KIB)):
        began = time.monotonic()
        for beat in range(1, BEATS + 1):
            for contender in contenders:
                contender.update('status', random.randbytes(KIB))
            time.sleep(max(0, began + beat * BEAT_SECONDS - time.monotonic()))


def rare_commits(contenders: Sequence[Contender]) -> None:
    """The flushes and commits that heartbeats get with zfs_txg_timeout=60."""
    with row(contenders, '1 KiB, each flushed, 10 per commit', 60, LOG_HALF // (4 * KIB)):
        for contender in contenders:
            for beat in range(1, 61):
                contender.update('status', random.randbytes(KIB))
                contender.flush()
                if beat % 10 == 0:
                    contender.pool.settle()


def sizes(contenders: Sequence[Contender], size: int) -> None:
    count = max(4, min(200, MIB // size))
    files = max(2, count // 10)

    def write(contents: Sequence[bytes], first: int = 0) -> None:
        for contender in contenders:
            for i, data in enumerate(contents, first):
                contender.update(f'file{size}-{i % files}', data)
            contender.flush()

    write([random.randbytes(size) for _ in range(files)])
    for contender in contenders:
        contender.checkpoint()
    alone = min(count, 8)
    with row(contenders, f'{size // KIB} KiB, isolated', alone, LOG_HALF // max(size, 4 * KIB)):
        for i in range(alone):
            write([random.randbytes(size)], i)
            for contender in contenders:
                contender.pool.settle()
    with row(contenders, f'{size // KIB} KiB, burst of {count}', count, count):
        write([random.randbytes(size) for _ in range(count)])
    with row(contenders, f'{size // KIB} KiB of text, burst of {count}', count, count):
        write([text(size + i, size) for i in range(count)])


def checkpoint_share(contender: Proxmox, size: int, edits: int) -> float:
    """The bytes that the last `edits` edits will cost in the next checkpoint. Further edits bring
    that about, without pauses. If they take too long, it is made early, which overstates it."""
    if edits == 0 or not contender.host.is_profile:
        return 0
    checkpoints, cycle = contender.host.count('checkpoints'), edits
    totals = [contender.written()]
    while contender.host.count('checkpoints') == checkpoints:
        contender.host.edit(lambda: contender.update('edited', random.randbytes(size)))
        if cycle + 1 >= CYCLE_MAX:
            contender.checkpoint()
        totals.append(contender.written())
        cycle += 1
    *plain, last = (after - before for before, after in itertools.pairwise(totals))
    return (last - statistics.median(plain or [0])) * edits / cycle


def fill_once(contender: Proxmox) -> None:
    """Uses all of the profile's tail and of pmxcfs's log, as on a host that has run for long."""
    for _ in range(32):
        contender.host.edit(lambda: contender.update('edited', random.randbytes(128 * KIB)))


def isolated_edits(sizes: dict[Proxmox, int]) -> dict[Proxmox, float]:
    """KiB per edit. Each contender has one size, and all run side by side."""
    for contender, size in sizes.items():
        Pattern(ha=False, edits=False).prepare(contender.host.mount)
        fill_once(contender)
        contender.host.edit(partial(contender.update, 'edited', random.randbytes(size)))
        contender.checkpoint()
    time.sleep(EDIT_SECONDS)
    before = {c: c.written() for c in sizes}
    since_checkpoint = dict.fromkeys(sizes, 0)
    for _ in range(EDITS):
        checkpoints = {c: c.host.count('checkpoints') for c in sizes}
        began = time.monotonic()
        for contender, size in sizes.items():  # in turn, for the single processor
            contender.update('edited', random.randbytes(size))
            time.sleep(1)
        time.sleep(max(0, began + EDIT_SECONDS - time.monotonic()))
        for c in sizes:
            since_checkpoint[c] += 1
            if c.host.count('checkpoints') > checkpoints[c]:
                since_checkpoint[c] = 0
    time.sleep(len(sizes))  # the last one's pause is then as long as the first one's
    costs = {c: c.written() - before[c] for c in sizes}
    return {c: (costs[c] + checkpoint_share(c, size, since_checkpoint[c])) / EDITS / KIB
            for c, size in sizes.items()}


def profile_table(options: argparse.Namespace, recordsize: str) -> None:
    builds = {'the profile': options.bin, 'baseline': options.baseline}
    programs = {name: path / 'coteried-pmxcfs' for name, path in builds.items() if path}
    if options.pmxcfs:
        programs['pmxcfs'] = options.pmxcfs
    with commit_timer(True), ExitStack() as pools, ExitStack() as running:
        work = Path(pools.enter_context(tempfile.TemporaryDirectory()))
        cells = {}
        for kib, name in itertools.product(options.kib, programs):
            pool = Pool(work / str(len(cells)), 8 << 30, [f'recordsize={recordsize}'])
            pools.callback(pool.close)
            cells[kib, name] = running.enter_context(closing(Proxmox(pool, programs[name])))
        costs = isolated_edits({contender: kib * KIB for (kib, _), contender in cells.items()})
    print(f'| KiB per replace, {recordsize} |', ' | '.join(programs), '|')
    for kib in options.kib:
        print(f'| {kib} KiB, isolated |',
              ' | '.join(f'{costs[cells[kib, name]]:,.1f}' for name in programs), '|')


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument('--bin', type=Path, required=True, metavar='DIR')
    parser.add_argument('--baseline', type=Path, metavar='DIR', help='another build of Coterie')
    parser.add_argument('--pmxcfs', type=Path, metavar='PROGRAM')
    parser.add_argument('--recordsize', nargs='+', default=['128K', '16K'])
    parser.add_argument('--kib', type=int, nargs='+', default=[1, 4, 16, 128, 1024])
    parser.add_argument('--only', choices=['heartbeats', 'sizes', 'profile'])
    options = parser.parse_args()
    random.seed(1)
    if options.only in (None, 'sizes'):
        with started(options, timers=False) as contenders:
            rare_commits(contenders)
            for kib in options.kib:
                sizes(contenders, kib * KIB)
    if options.only in (None, 'heartbeats'):
        with started(options, timers=True) as contenders:
            heartbeats(contenders)
    if options.only in (None, 'profile'):
        for recordsize in options.recordsize:
            profile_table(options, recordsize)


if __name__ == '__main__':
    main()
