#!/usr/bin/env python3
"""Writes the times of the entries that passed in a run of tools/test.sh into costs.txt."""
import argparse
import math
import xml.etree.ElementTree as ET
from pathlib import Path

TABLE = Path(__file__).resolve().with_name('costs.txt')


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
    heading, *rows = TABLE.read_text().splitlines()
    costs = dict(map(str.split, rows)) | dict(times)  # of several builds, the slowest counts
    TABLE.write_text(heading + '\n' + ''.join(f'{name} {costs[name]}\n' for name in sorted(costs)))
    print(f'recorded {len(dict(times))} entries in {TABLE}')


if __name__ == '__main__':
    main()
