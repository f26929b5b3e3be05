#!/usr/bin/env python3
"""Checks that every entry has a tier, and that each tier's costs are within budget.toml.

Prints a line for each fault. An entry costs what costs.txt says. If it had more tests in the last
run than when it was recorded, each further one costs as much as the average of the others.
"""
import argparse
import sys
import tomllib
from pathlib import Path

sys.dont_write_bytecode = True
import costs  # noqa: E402
import entries  # noqa: E402

BUDGET = costs.HERE / 'budget.toml'
TIERS = ('quick', 'standard', 'full', 'nightly', 'soak', 'fuzz')


def runs_of(tier, every):
    """The names in costs.txt of what `tools/test.sh TIER` runs."""
    labels = set(TIERS[:TIERS.index(tier) + 1])
    for entry in every:
        if not entry.labels & labels:
            continue
        sanitizers = entry.labels & set(costs.SANITIZERS) if tier == 'full' else set()
        if 'asan' not in sanitizers:
            yield entry.name
        yield from (f'{entry.name}-{kind}' for kind in sanitizers)


def faults(every, recorded, measured):
    if unlabelled := [entry.name for entry in every if not entry.labels & set(TIERS)]:
        yield ('no tier runs these entries; label them quick, standard, full, nightly or soak: '
               + ' '.join(unlabelled))
    for tier, most in tomllib.loads(BUDGET.read_text()).items():
        names = set(runs_of(tier, every))
        if unknown := sorted(names - recorded.keys()):
            yield (f'the {tier} tier has entries without a cost; run tests/schedule/record.py '
                   f'--new after they have passed: {" ".join(unknown)}')
        total = 0
        for name in names & recorded.keys():
            cost = recorded[name]
            total += cost.seconds * max(measured.get(name, cost).tests / cost.tests, 1)
        if total > most:
            yield (f'the {tier} tier costs {total:.0f} s, but {BUDGET.name} allows {most}; move '
                   'volume to the nightly tier, and then run tests/schedule/record.py')


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument('build', type=Path)
    build = parser.parse_args().build
    found = list(faults(entries.read(build), costs.recorded(), costs.measured(build / 'results')))
    for fault in found:
        print(fault)
    return 1 if found else 0


if __name__ == '__main__':
    sys.exit(main())
