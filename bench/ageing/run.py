#!/usr/bin/env python3
"""Ages trees until their history is full, and compares them with fresh trees of the same files.

Needs root and a C compiler, and takes about ten minutes.
README.md here describes the method."""
import argparse
import contextlib
import os
import shutil
import statistics
import subprocess
import sys
import time
from collections.abc import Callable
from pathlib import Path
from typing import NamedTuple

HERE = Path(__file__).resolve().parent
ROOT = HERE.parent.parent
sys.path += [str(ROOT / name) for name in ('bench/cluster', 'tests/cluster', 'tests/lib')]
sys.dont_write_bytecode = True

import daemon  # noqa: E402
import days  # noqa: E402
import harness  # noqa: E402
import report  # noqa: E402
from aged_tree import CommandError, Tree  # noqa: E402

PAGE = ROOT / 'bench/ageing/README.md'
MIB = 1 << 20
ROUNDS = 3
CHANGES_SECONDS_MAX = 20
WRITE_DAYS = 3  # the last days, over which the written bytes are averaged
EDIT_DAYS = 14  # the last days, whose edits should all be kept
DAYS_FULL = 4  # with --limits
LONGEST = 'longest checkpoint, CPU ms'
Column = dict[str, str]  # by the title of the row


class Workload(NamedTuple):
    title: str
    run_day: Callable[[Tree, int], None]
    days: int


WORKLOADS = {'deploys': Workload('deploys', days.deploy, 40),
             'checks': Workload('health checks', days.check_health, 26)}


def run_days(tree: Tree, workload: Workload, span: range) -> Column:
    last_days, written = span[-WRITE_DAYS:], 0
    earlier = len(tree.checkpoint_seconds())
    for day in span:
        if day == last_days[0]:
            written = tree.written_bytes()
        workload.run_day(tree, day)
        pruned = tree.daemon.counters()['history_pruned_by_size']
        print(f'{workload.title}, day {day + 1}: {pruned:,} versions pruned by size so far',
              file=sys.stderr)
    written = tree.written_bytes() - written
    longest = max(tree.checkpoint_seconds()[earlier:])
    return {LONGEST: report.number(1000 * longest),
            'MiB written per day': report.number(written / MIB / len(last_days))}


def count_edits(tree: Tree) -> Column:
    """An edit is kept if the history can show what it replaced."""
    edits, kept = tree.edits[-24 * EDIT_DAYS:], 0
    for edit in edits:
        with contextlib.suppress(CommandError):
            if tree.coterie('show', edit.path, '--at', edit.position_before) == edit.text_before:
                kept += 1
    return {'edits kept of the last two weeks': f'{kept} of {len(edits)}'}


def milliseconds(function: Callable[..., object], *arguments: object) -> float:
    began = time.monotonic()
    function(*arguments)
    return 1000 * (time.monotonic() - began)


def run_commands(tree: Tree, file: Path) -> dict[str, float]:
    content, found = file.read_bytes(), {}
    tree.advance(days.HOUR)
    file.unlink()
    found['stop, ms'] = milliseconds(tree.stop)
    found['start, ms'] = milliseconds(tree.start)
    found['`history FILE`, ms'] = milliseconds(tree.coterie, 'history', file)
    found['`changes -n 5 DIR`, ms'] = milliseconds(tree.coterie, 'changes', '-n5', file.parent)
    found['`restart`, ms'] = milliseconds(tree.coterie, 'restart')
    last = tree.coterie('changes', '-n1', file).split()[0]
    found['`undo FILE`, ms'] = milliseconds(tree.coterie, 'undo', '--yes', file, '--change', last)
    if file.read_bytes() != content:
        sys.exit(f'undo did not restore {file}')
    tree.reset_peak()
    resident = tree.peak_bytes()
    found['`scrub`, ms'] = milliseconds(tree.coterie, 'scrub')
    found['`scrub`, added MiB of memory'] = (tree.peak_bytes() - resident) / MIB
    return found


def time_all_changes(tree: Tree) -> str:
    """A job that never pauses makes a single change, which can span the whole history."""
    try:
        took = milliseconds(
            lambda: tree.coterie('changes', '-n5', tree.root, timeout=CHANGES_SECONDS_MAX))
        return f'{took:,.0f}'
    except CommandError as error:
        print(error, file=sys.stderr)
        return 'fails'
    except subprocess.TimeoutExpired:
        return f'over {report.number(1000 * CHANGES_SECONDS_MAX)}'


def measure_commands(tree: Tree) -> Column:
    all_changes = time_all_changes(tree)  # first, or it would list only those of the rounds
    rounds = [run_commands(tree, tree.root / f'conf/{i}.conf') for i in range(ROUNDS)]
    column = {row: report.number(statistics.median(r[row] for r in rounds)) for row in rounds[0]}
    return column | {'`changes -n 5` of the whole tree, ms': all_changes}


def age_with_limit(workload: Workload, limit: str, work: Path, library: Path) -> Column:
    """Goes on for DAYS_FULL days after the first pruning, however long that takes."""
    tree = Tree(work, library)
    tree.coterie('set', f'history_bytes_max={limit}', '--yes')
    days.populate(tree)
    day = 0
    while tree.daemon.counters()['history_pruned_by_size'] == 0:
        run_days(tree, workload, range(day, day + 1))
        day += 1
    column = {'days until it is full': str(day)}
    column |= run_days(tree, workload, range(day, day + DAYS_FULL))
    column[LONGEST] = report.number(1000 * max(tree.checkpoint_seconds()))
    tree.stop()
    shutil.rmtree(work)
    return column


def compare(workload: Workload, work: Path, library: Path) -> dict[str, Column]:
    aged = Tree(work / 'aged', library)
    days.populate(aged)
    old = run_days(aged, workload, range(workload.days))
    old |= count_edits(aged)
    old |= measure_commands(aged)

    fresh = Tree(work / 'fresh', library)
    subprocess.run(['cp', '-R', f'{aged.root}/.', fresh.root], check=True)
    aged.stop()
    new = measure_commands(fresh)
    new |= run_days(fresh, workload, range(workload.days, workload.days + 1))
    fresh.stop()
    shutil.rmtree(work)
    return {f'{workload.title}: fresh': new, f'{workload.title}: {workload.days} days': old}


def lines_of(columns: dict[str, Column]) -> list[dict[str, str]]:
    rows = max(columns.values(), key=len)
    return [{'measure': row} | {title: column.get(row, '') for title, column in columns.items()}
            for row in rows]


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument('--bin', type=Path, default=ROOT / 'build/release/bin',
                        help='the directory of the programs')
    parser.add_argument('--only', choices=WORKLOADS, help='run only this workload')
    length = parser.add_mutually_exclusive_group()
    length.add_argument('--days', type=int, help='age the trees by this many days')
    length.add_argument('--limits', nargs='+', metavar='SIZE', default=[],
                        help='instead, compare the checkpoints of full histories with these values '
                        'of history_bytes_max, such as 25M 256M')
    parser.add_argument('--update-docs', action='store_true',
                        help=f'write the table into {PAGE.relative_to(ROOT)}')
    parser.add_argument('--inner', action='store_true', help=argparse.SUPPRESS)
    options = parser.parse_args()
    if options.limits and options.update_docs:
        parser.error('--update-docs is for the table of aged and fresh trees, not for --limits')
    return options


def main() -> None:
    options = parse_options()
    daemon.BIN = options.bin.resolve()
    harness.enter_namespaces()
    work = Path(harness.make_work(), 'images')
    harness.leave_orphans_behind()
    began = time.monotonic()
    columns: dict[str, Column] = {}
    try:
        library = work / 'timelapse.so'
        subprocess.run(['cc', '-O2', '-D_GNU_SOURCE', '-shared', '-fPIC', '-o', library,
                        HERE / 'timelapse.c'], check=True)
        for name, workload in WORKLOADS.items():
            if options.only not in (None, name):
                continue
            for limit in options.limits:
                column = age_with_limit(workload, limit, work / name, library)
                columns[f'{workload.title}: {limit}'] = column
            if not options.limits:
                chosen = workload._replace(days=options.days or workload.days)
                columns |= compare(chosen, work / name, library)
    finally:
        harness.remove_work()
    text = report.table(lines_of(columns))
    print(f'{text}\n\nThe run took {time.monotonic() - began:.0f} s, '
          f'and ended with a 15-minute load average of {os.getloadavg()[2]:.1f}.')
    if options.update_docs:
        report.update(PAGE, {'aged-trees': text}, 'ageing/run.py')


if __name__ == '__main__':
    main()
