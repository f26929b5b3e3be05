"""The table costs.txt, and the same figures from the reports of a run of tools/test.sh."""
import math
import sys
from pathlib import Path
from typing import NamedTuple

HERE = Path(__file__).resolve().parent
sys.path.append(str(HERE.parent / 'lib'))
import count_junit  # noqa: E402

TABLE = HERE / 'costs.txt'
SANITIZERS = ('asan', 'tsan')


class Cost(NamedTuple):
    seconds: int
    tests: int

    def __str__(self):
        return f'{self.seconds} {self.tests}'


def recorded():
    """By the name of the entry, which ends in -asan or -tsan for a run under that sanitizer."""
    rows = (line.split() for line in TABLE.read_text().splitlines() if not line.startswith('#'))
    return {name: Cost(int(seconds), int(tests)) for name, seconds, tests in rows}


def measured(results):
    """Likewise, of the entries that passed."""
    found = {}
    for report in results.glob('*.xml'):
        if report.stem == 'repeated':  # it has only some tests of each entry
            continue
        suffix = next((f'-{kind}' for kind in SANITIZERS if report.stem.endswith(kind)), '')
        for case in count_junit.entries(report):
            if case.get('status') == 'run':
                passed, _, skips, _ = count_junit.count(case, count_junit.allowed_by(None))
                seconds = math.ceil(float(case.get('time')))
                found[case.get('name') + suffix] = Cost(seconds, max(passed + len(skips), 1))
    return found
