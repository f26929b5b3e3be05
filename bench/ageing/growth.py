#!/usr/bin/env python3
"""Runs the commands on trees of 2,000 and 20,000 files, fresh and aged, and prints the processor
time, the peak memory and how they grow.

Needs root and a C compiler. README.md here describes the method."""
import argparse
import itertools
import shutil
import subprocess
import sys
import time
from pathlib import Path
from typing import NamedTuple

HERE = Path(__file__).resolve().parent
ROOT = HERE.parent.parent
sys.path += [str(ROOT / name) for name in ('bench/cluster', 'tests/cluster', 'tests/lib')]
sys.dont_write_bytecode = True

import daemon  # noqa: E402
import growth_shapes  # noqa: E402
import growth_steps  # noqa: E402
import harness  # noqa: E402
import report  # noqa: E402
from aged_tree import Tree  # noqa: E402

PAGE = ROOT / 'bench/ageing/README.md'
MIB = 1 << 20


class Cost(NamedTuple):
    seconds: float  # of the command and the daemon
    peak_bytes: int  # the command's, and what the daemon has added to its own


Costs = dict[str, Cost]  # by the title of the row


def daemon_seconds(tree: Tree) -> float:
    """/proc counts only in hundredths. This is the clock of clock_getcpuclockid(3)."""
    return time.clock_gettime(~tree.daemon.pid << 3 | 2)


def measure(tree: Tree, launcher: Path, words: list[str]) -> Cost:
    figures, pid = tree.root.parent / 'figures', tree.daemon.pid
    tree.daemon.sync(checkpoint=True)
    tree.reset_peak()
    resident, before = tree.peak_bytes(), daemon_seconds(tree)
    done = subprocess.run(
        [launcher, figures, daemon.BIN / 'coterie', '--run-dir', tree.daemon.run_dir, '--timeout',
         '10min', *words], env=tree.env, stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL,
        stderr=subprocess.PIPE, text=True, check=False)
    if done.returncode != 0 and words != ['doctor']:  # which objects to a database on a tmpfs
        sys.exit(f'coterie {" ".join(words)}: {done.stderr.strip()}')
    tree.daemon.pid = tree.daemon.read_pid()
    if tree.daemon.pid != pid:
        resident, before = 0, 0.0
    seconds, kib = figures.read_text().split()
    return Cost(float(seconds) + daemon_seconds(tree) - before,
                1024 * int(kib) + max(tree.peak_bytes() - resident, 0))


def run_tree(work: Path, files: int, aged: bool, costs: Costs) -> None:
    """Keeps the least figures of all rounds. Each has a new tree, as the commands age it."""
    tree = Tree(work / 'tree', work / 'timelapse.so')
    growth_steps.populate(tree, files, aged)
    for title, words in itertools.chain(growth_steps.steps(tree),
                                        growth_shapes.steps(tree, files)):
        cost = measure(tree, work / 'measured', words)
        least = costs.get(title, cost)
        costs[title] = Cost(min(cost.seconds, least.seconds),
                            min(cost.peak_bytes, least.peak_bytes))
    tree.stop()
    shutil.rmtree(work / 'tree')
    print(f'{files:,} files, {"aged" if aged else "fresh"}: done', file=sys.stderr)


def line_of(title: str, trees: dict[str, list[Costs]]) -> dict[str, str]:
    line = {'command': title}
    for age, sizes in trees.items():
        small, large = (costs[title] for costs in sizes)
        line[f'{age}: ms'] = ' / '.join(report.number(1000 * c.seconds) for c in (small, large))
        line[f'{age}: growth'] = f'{large.seconds / small.seconds:.1f}'
        line[f'{age}: MiB'] = ' / '.join(f'{c.peak_bytes / MIB:.0f}' for c in (small, large))
    fresh, aged = (sizes[-1][title] for sizes in trees.values())
    return line | {'aged to fresh': f'{aged.seconds / fresh.seconds:.1f}'}


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument('--bin', type=Path, default=ROOT / 'build/release/bin',
                        help='the directory of the programs')
    parser.add_argument('--files', type=int, nargs=2, default=[2000, 20000], metavar='N',
                        help='the sizes of the small and the large trees')
    parser.add_argument('--rounds', type=int, default=3)
    parser.add_argument('--update-docs', action='store_true',
                        help=f'write the table into {PAGE.relative_to(ROOT)}')
    parser.add_argument('--inner', action='store_true', help=argparse.SUPPRESS)
    return parser.parse_args()


def main() -> None:
    options = parse_options()
    daemon.BIN = options.bin.resolve()
    harness.enter_namespaces()
    work = Path(harness.make_work(), 'images')
    harness.leave_orphans_behind()
    trees: dict[str, list[Costs]] = {'fresh': [{}, {}], 'aged': [{}, {}]}
    try:
        subprocess.run(['cc', '-O2', '-D_GNU_SOURCE', '-shared', '-fPIC', '-o',
                        work / 'timelapse.so', HERE / 'timelapse.c'], check=True)
        subprocess.run(['cc', '-O2', '-o', work / 'measured', HERE / 'measured.c'], check=True)
        for _ in range(options.rounds):  # the trees take turns, as the machine's speed varies
            for age, sizes in trees.items():
                for files, costs in zip(options.files, sizes):
                    run_tree(work, files, age == 'aged', costs)
    finally:
        harness.remove_work()
    text = report.table(line_of(title, trees) for title in trees['fresh'][0])
    print(text)
    if options.update_docs:
        report.update(PAGE, {'growth': text}, 'ageing/growth.py')


if __name__ == '__main__':
    main()
