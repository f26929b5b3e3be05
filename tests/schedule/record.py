#!/usr/bin/env python3
"""Records the entries that passed in a run of tools/test.sh: their times in costs.txt, and the
digests of their inputs in passed.txt."""
import argparse
import math
import sys
import xml.etree.ElementTree as ET
from pathlib import Path

sys.dont_write_bytecode = True
from unchanged import PASSED, read_table  # noqa: E402

TABLE = Path(__file__).resolve().with_name('costs.txt')


def update(table, values):
    heading = table.read_text().partition('\n')[0]
    rows = read_table(table) | values
    table.write_text(heading + '\n' + ''.join(f'{name} {rows[name]}\n' for name in sorted(rows)))


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument('results', nargs='?', type=Path, default=TABLE.parents[2] / 'build/results',
                        help='the directory of the reports (default: build/results)')
    results = parser.parse_args().results
    times = sorted((case.get('name'), math.ceil(float(case.get('time'))))
                   for report in results.glob('*.xml')
                   for case in ET.parse(report).iter('testcase') if case.get('status') == 'run')
    if not times:
        parser.error(f'{results} has no report of an entry that passed; run tools/test.sh first')
    update(TABLE, dict(times))  # of several builds, the slowest counts
    if (results / 'inputs').exists():
        digests = read_table(results / 'inputs')
        update(PASSED, {name: digests[name] for name, _ in times if name in digests})
    print(f'recorded {len(dict(times))} entries in {TABLE}')


if __name__ == '__main__':
    main()
