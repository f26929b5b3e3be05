#!/usr/bin/env python3
"""Runs groups of tests of packages and units, in copies of this system's root.

Where the tests of a group build on each other, --only also runs those before the named one. The
groups install, pmxcfs, rolling and units use the packages that the group build leaves.
"""
import sys
from pathlib import Path

HERE = Path(__file__).resolve().parent
sys.dont_write_bytecode = True
sys.path += [str(HERE.parent / 'lib'), str(HERE.parent / 'cluster')]

import registry  # noqa: E402
import roots  # noqa: E402

# Each module has main(tests, functions, build), which sets the scene and runs the functions.
GROUPS = {'boots': 'boots', 'build': 'build', 'guide': 'guide', 'install': 'package',
          'offline': 'offline', 'operations': 'operations', 'pmxcfs': 'pmxcfs',
          'rolling': 'rolling', 'setup': 'setup_cluster', 'shutdown': 'shutdown', 'units': 'units',
          **registry.groups_in(HERE)}


def main():
    options = registry.argument_parser(__doc__).parse_args()
    chosen = registry.select(options, GROUPS, labels=['release'])
    if any(name != 'offline' for name, _, _ in chosen):
        roots.need_root()
        roots.enter_namespaces()
    tests = roots.Tests()
    for _, module, entries in chosen:
        roots.need_programs(*(program for entry in entries for program in entry.programs))
        module.main(tests, [entry.function for entry in entries], Path(options.bin).parent)
    return tests.finish()


if __name__ == '__main__':
    roots.exit_with(main)
