#!/usr/bin/env python3
"""Measures what the history costs on one node. Needs root, and takes about five minutes.

Fails if a replace is over 10 % slower than with history=off, if memory grows by over 10 MB, or if
`coterie history PATH` takes over 50 ms among 1,000,000 versions. Also fails if undoing the rename
of 100,000 paths, or repeating that revert, takes the daemon over 3 s of processor time, or over 12
times as much as for 10,000. Finding the last change may take at most twice the processor time after
loading 100,000 files as after loading 10,000."""
import argparse
import contextlib
import ctypes
import io
import json
import os
import random
import resource
import statistics
import subprocess
import sys
import tarfile
import tempfile
import time
from pathlib import Path
from typing import Iterator

VERSIONS = 1_000_000
DIRECTORIES, FILES = 40, 250
SLOWDOWN_MAX, MEMORY_MAX, QUERY_MAX_S = 1.10, 10**7, 0.050
REVERT_PATHS, REVERT_MAX_S, REVERT_GROWTH_MAX = (10_000, 100_000), 3.0, 12
LAST_GROWTH_MAX = 2


class Node:
    def __init__(self, programs: Path, work: Path) -> None:
        self.programs, self.work, self.mnt = programs, work, work / 'mnt'

    def coterie(self, *words: object) -> str:
        argv = [self.programs / 'coterie', '--run-dir', self.work / 'run', *words]
        return subprocess.run(list(map(str, argv)), check=True, stdout=subprocess.PIPE,
                              text=True).stdout

    def proc(self, name: str) -> str:
        return Path('/proc', (self.work / 'run/coteried.pid').read_text().strip(), name).read_text()

    def peak_bytes(self) -> int:
        return 1024 * int(self.proc('status').partition('VmHWM:')[2].split()[0])

    def cpu_seconds(self) -> float:
        pid = int((self.work / 'run/coteried.pid').read_text())
        clock = ctypes.c_int()  # /proc counts in hundredths of a second
        if error := ctypes.CDLL(None).clock_getcpuclockid(pid, ctypes.byref(clock)):
            raise OSError(error, os.strerror(error))
        return time.clock_gettime(clock.value)


@contextlib.contextmanager
def node(programs: Path, setting: str) -> Iterator[Node]:
    with tempfile.TemporaryDirectory() as work:
        n = Node(programs, Path(work))
        n.mnt.mkdir()
        subprocess.run([programs / 'coteried', '--standalone', '--db', n.work / 'tree.db',
                        '--run-dir', n.work / 'run', n.mnt], check=True)
        try:
            n.coterie('set', 'history=' + setting, '--yes')
            yield n
        finally:
            n.coterie('stop')


def replace_all(n: Node, files: int, times: int) -> float:
    """Seconds per replace of 1 KiB, with the checkpoint."""
    data = [random.randbytes(1024) for _ in range(files + 1)]
    fd = os.open(n.mnt, os.O_RDONLY)
    began = time.perf_counter()
    for i in range(files * times):
        out = os.open('tmp', os.O_WRONLY | os.O_CREAT | os.O_EXCL, dir_fd=fd)
        os.write(out, data[i % len(data)])
        os.close(out)
        os.rename('tmp', f'file{i % files}', src_dir_fd=fd, dst_dir_fd=fd)
    n.coterie('sync', '--checkpoint')
    os.close(fd)
    return (time.perf_counter() - began) / (files * times)


def measure_replaces(programs: Path, rounds: int) -> bool:
    """Every path is at its limit of versions, so each replace also prunes one."""
    files, times = 200, 20
    with node(programs, 'off') as off, node(programs, 'on') as on:
        for n in (off, on):
            replace_all(n, files, 64)
        cpu = [-n.cpu_seconds() for n in (off, on)]
        pairs = []
        for i in range(rounds):
            seconds = {n: replace_all(n, files, times) for n in ((off, on), (on, off))[i % 2]}
            pairs.append((seconds[off], seconds[on]))
        cpu = [before + n.cpu_seconds() for before, n in zip(cpu, (off, on))]
        growth = on.peak_bytes() - off.peak_bytes()
    ratio = statistics.median(b / a for a, b in pairs)
    without, with_history = (statistics.median(column) * 1e6 for column in zip(*pairs))
    print(f'replace 1 KiB: {without:.0f} us without history, {with_history:.0f} us with it; '
          f'median ratio of {rounds} rounds {ratio:.3f}, of CPU time {cpu[1] / cpu[0]:.3f}')
    print(f'peak memory: {growth / 1e6:.1f} MB more with history')
    return ratio <= SLOWDOWN_MAX and growth <= MEMORY_MAX


def fill(n: Node) -> None:
    """Renaming a directory makes a version of both paths of each file in it."""
    for d in range(DIRECTORIES):
        (n.mnt / f'a{d}').mkdir()
        for f in range(FILES):
            (n.mnt / f'a{d}/file{f}').write_text(f'{d} {f}\n')
    for _ in range(-(-VERSIONS // (4 * DIRECTORIES * FILES))):
        for old, new in (('a', 'b'), ('b', 'a')):
            for d in range(DIRECTORIES):
                (n.mnt / f'{old}{d}').rename(n.mnt / f'{new}{d}')
    n.coterie('sync', '--checkpoint')


def measure_queries(programs: Path) -> bool:
    with node(programs, 'off') as off:
        fill(off)
        baseline = off.peak_bytes()
    with node(programs, 'on') as n:
        fill(n)
        seconds = []
        for _ in range(100):
            path = n.mnt / f'a{random.randrange(DIRECTORIES)}/file{random.randrange(FILES)}'
            began = time.perf_counter()
            n.coterie('history', path)
            seconds.append(time.perf_counter() - began)
        growth = n.peak_bytes() - baseline
        count = sum(len(json.loads(n.coterie('history', '--json', n.mnt / name))['versions'])
                    for name in ('a0', 'b0')) * DIRECTORIES
        size = (n.work / 'tree.db').stat().st_size
    p99 = sorted(seconds)[98]
    print(f'{count:,} versions in a database of {size / 1e6:.0f} MB; `coterie history PATH`: '
          f'median {statistics.median(seconds) * 1e3:.1f} ms, p99 {p99 * 1e3:.1f} ms')
    print(f'peak memory: {growth / 1e6:.1f} MB more with history')
    return count >= VERSIONS and p99 <= QUERY_MAX_S and growth <= MEMORY_MAX


def fill_shuffled(top: Path, paths: int) -> None:
    """As in a tree that has grown over time, neighbors by name are far apart in the history."""
    directories = range(paths // FILES)
    names = [f'{d}/file{f}' for d in directories for f in range(FILES - 1)]
    random.Random(1).shuffle(names)
    for d in directories:
        (top / str(d)).mkdir(parents=True)
    for name in names:
        (top / name).write_text(name)


def time_reverts(programs: Path, paths: int) -> list[float]:
    """The daemon's processor time to undo a rename, with its checkpoint, and to do it again."""
    with node(programs, 'on') as n:
        fill_shuffled(n.mnt / 'app', paths)
        status = json.loads(n.coterie('status', '--json'))
        (n.mnt / 'app').rename(n.mnt / 'oops')
        n.coterie('sync', '--checkpoint')
        seconds = []
        for expected in ('Reverted 1 path', 'Nothing to revert'):
            before = n.cpu_seconds()
            said = n.coterie('revert', n.mnt, '--to', '{epoch}.{sequence}'.format(**status))
            n.coterie('sync', '--checkpoint')
            seconds.append(n.cpu_seconds() - before)
            if expected not in said:
                sys.exit(f'the revert said: {said[-200:]}')
    return seconds


def measure_reverts(programs: Path) -> bool:
    few, many = (time_reverts(programs, paths) for paths in REVERT_PATHS)
    for what, a, b in zip(('revert of a rename', 'the same again'), few, many):
        print(f'{what}, CPU time: {a:.2f} s for {REVERT_PATHS[0]:,} paths, '
              f'{b:.2f} s for {REVERT_PATHS[1]:,}; ratio {b / a:.1f}')
    return all(b <= min(REVERT_MAX_S, REVERT_GROWTH_MAX * a) for a, b in zip(few, many))


def load(n: Node, files: int) -> None:
    with tarfile.open(n.work / 'files.tar', 'w') as tar:
        for i in range(files):
            member = tarfile.TarInfo(f'{i // FILES}/file{i % FILES}')
            member.size = 4
            tar.addfile(member, io.BytesIO(b'old\n'))
    n.coterie('load', n.work / 'files.tar')
    n.coterie('sync', '--checkpoint')


def time_command(n: Node, command: str) -> float:
    """The processor time of the command and the daemon."""
    def spent() -> float:
        return n.cpu_seconds() + sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2])
    paths = {'TREE': n.mnt, 'FILE': n.mnt / '0/file0'}
    words = [paths.get(word, word) for word in command.split()]
    if words[0] == 'undo':
        words += ['--change', n.coterie('changes', '-n', '1').split()[0]]
    before = spent()
    said = n.coterie(*words)
    if '/0/file0' not in said:
        sys.exit(f'{command} said: {said[-200:]}')
    return spent() - before


def measure_last_change(programs: Path) -> bool:
    """After a pause, a query also checks all of the history for damage. That has no bound here."""
    ratios = []
    with node(programs, 'on') as few, node(programs, 'on') as many:
        for n, files in zip((few, many), REVERT_PATHS):
            load(n, files)
        time.sleep(31)  # or else the load may be part of the last change, and has to be read
        for n in few, many:
            (n.mnt / '0/file0').write_text('new\n')
        for command in 'changes -n 1', 'changes FILE', 'undo TREE --yes':
            time.sleep(10)
            rounds = [[time_command(n, command) for n in (few, many)] for _ in range(9)]
            a, b = (statistics.median(pair[i] for pair in rounds) for i in (0, 1))
            ratios.append(b / a)
            print(f'{command}, CPU time: {a * 1e3:.0f} ms after {REVERT_PATHS[0]:,} files, '
                  f'{b * 1e3:.0f} ms after {REVERT_PATHS[1]:,}; ratio {b / a:.1f}; '
                  f'after a pause {rounds[0][1] * 1e3:.0f} ms, '
                  f'ratio {rounds[0][1] / rounds[0][0]:.1f}')
    return max(ratios) <= LAST_GROWTH_MAX


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument('--bin', type=Path, default=Path('build/release/bin'))
    parser.add_argument('--rounds', type=int, default=20, help='of 4,000 replaces on each side')
    parser.add_argument('--only', choices=('replaces', 'queries', 'reverts', 'last'))
    options = parser.parse_args()
    programs = options.bin.resolve()
    parts = {'replaces': lambda: measure_replaces(programs, options.rounds),
             'queries': lambda: measure_queries(programs),
             'reverts': lambda: measure_reverts(programs),
             'last': lambda: measure_last_change(programs)}
    passed = [measure() for name, measure in parts.items() if options.only in (None, name)]
    return 0 if all(passed) else 1


if __name__ == '__main__':
    sys.exit(main())
