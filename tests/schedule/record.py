#!/usr/bin/env python3
"""Records the entries that passed in a run of tools/test.sh: their costs in costs.txt, and the
digests of their inputs in passed.txt."""
import argparse
import sys
from pathlib import Path

sys.dont_write_bytecode = True
import costs  # noqa: E402
from unchanged import PASSED, read_table  # noqa: E402


def rewrite(table, rows):
    heading = table.read_text().partition('\n')[0]
    table.write_text(heading + '\n' + ''.join(f'{name} {rows[name]}\n' for name in sorted(rows)))


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument('results', nargs='?', type=Path,
                        default=costs.HERE.parents[1] / 'build/results',
                        help='the directory of the reports (default: build/results)')
    parser.add_argument('--new', action='store_true',
                        help='record only the costs of entries that have none yet')
    options = parser.parse_args()
    recorded, measured = costs.recorded(), costs.measured(options.results)
    if not measured:
        parser.error(f'{options.results} has no report of an entry that passed; '
                     'run tools/test.sh first')
    taken = {name: cost for name, cost in measured.items()
             if not options.new or name not in recorded}
    rewrite(costs.TABLE, recorded | taken)
    if (options.results / 'inputs').exists():
        digests = read_table(options.results / 'inputs')
        passed = {name: digest for name, digest in digests.items() if name in measured}
        rewrite(PASSED, read_table(PASSED) | passed)
    print(f'recorded {len(taken)} entries in {costs.TABLE}')


if __name__ == '__main__':
    main()
