"""Judges the outcome of a test by tests/known-failures.toml."""
import re
import sys
import tomllib
from pathlib import Path

import registry

FOLDERS = ('cli', 'cluster', 'mount', 'profile')  # whose runners read the list
KEYS = {'test', 'failure', 'reason'}
NAME = 'known-failures.toml'


def load(path):
    """The entry of each listed test. Exits if the list is malformed."""
    if not path.exists():
        return {}
    content = tomllib.loads(path.read_text())
    if content.keys() - {'known'}:
        sys.exit(f'{path}: each entry must begin with [[known]]')
    listed = {}
    for entry in content.get('known', ()):
        if entry.keys() - {'elsewhere'} != KEYS or not all(entry.values()):
            sys.exit(f'{path}: an entry needs test, failure and reason: {entry}')
        if entry['test'] in listed:
            sys.exit(f'{path}: {entry["test"]} is listed twice')
        if entry['test'].partition('.')[0] not in FOLDERS:
            sys.exit(f'{path}: {entry["test"]} is no test in {", ".join(FOLDERS)}')
        listed[entry['test']] = entry
    return listed


class KnownFailures:
    """Those of one folder of tests."""

    def __init__(self, folder, chosen):
        """`chosen` is from registry.select(). Exits if a listed name is no test."""
        path = Path(folder).parent / NAME
        groups = registry.groups_in(folder)
        loaded = {group: [test.name for test in registry.tests_of(module)]
                  for group, module, _ in chosen}
        listed = load(path)
        self.expected = {}
        self.elsewhere = [entry['elsewhere'] for entry in listed.values() if 'elsewhere' in entry]
        for name, entry in listed.items():
            first, _, rest = name.partition('.')
            group, _, test = rest.rpartition('.')
            if first != Path(folder).name:
                continue
            if group not in groups or group in loaded and test not in loaded[group]:
                sys.exit(f'{path}: {name} is no test')
            self.expected[group, test] = entry['failure']

    def judge(self, group, test, headlines):
        """`headlines` has the first line of each failure of a test that has run.

        Returns 'passed', 'failed' or 'known', and what the list has to do with a failure."""
        expected = self.expected.get((group, test))
        shown = [line for line in headlines if expected and re.search(expected, line)]
        others = [line for line in headlines if line not in shown
                  and not any(re.search(pattern, line) for pattern in self.elsewhere)]
        if others:
            return 'failed', f'tests/{NAME} expects only this: {expected}' if expected else ''
        if expected and not shown:
            return 'failed', f'passes now: remove it from the list in tests/{NAME}'
        return 'known' if headlines else 'passed', ''
