#!/usr/bin/env python3
"""Prints the entries of inputs.toml that have passed on the files as they are now.

usage: unchanged.py FILE      also writes the present digests there, for record.py
"""
import hashlib
import sys
import tomllib
from pathlib import Path

HERE = Path(__file__).resolve().parent
ROOT = HERE.parents[1]
PASSED = HERE / 'passed.txt'


def inputs():
    """The files of each entry, as paths from the root."""
    patterns = tomllib.loads((HERE / 'inputs.toml').read_text())
    return {entry: sorted(str(path.relative_to(ROOT)) for pattern in of_entry
                          for path in ROOT.glob(pattern) if path.is_file())
            for entry, of_entry in patterns.items()}


def digest(paths):
    contents = [(path, (ROOT / path).read_bytes()) for path in paths]
    return hashlib.sha256(repr(contents).encode()).hexdigest()


def read_table(path):
    return dict(line.split() for line in path.read_text().splitlines() if not line.startswith('#'))


def main():
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    present = {entry: digest(paths) for entry, paths in inputs().items()}
    Path(sys.argv[1]).write_text(''.join(f'{entry} {value}\n' for entry, value in present.items()))
    passed = read_table(PASSED)
    print(*(entry for entry, value in present.items() if passed.get(entry) == value))


if __name__ == '__main__':
    main()
