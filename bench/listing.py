#!/usr/bin/env python3
"""Times directory listings. Fails if four times the entries take over ten times as long."""
import argparse
import os
import sys
import tempfile
import timeit
from pathlib import Path

ENTRIES = 2500
RATIO_MAX = 10


def listing_seconds(parent: Path, entries: int) -> float:
    with tempfile.TemporaryDirectory(dir=parent) as directory:
        for i in range(entries):
            Path(directory, f'file-with-a-name-{i:06}').touch()
        return min(timeit.repeat(lambda: os.listdir(directory), repeat=5, number=1))


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument('directory', type=Path, help='a writable directory on the mount')
    parent = parser.parse_args().directory
    try:
        small, large = (listing_seconds(parent, n) for n in (ENTRIES, 4 * ENTRIES))
    except OSError as error:
        sys.exit(f'listing.py: cannot create files in {parent}: {error.strerror}')
    print(f'{ENTRIES} entries: {small * 1e3:.1f} ms, {4 * ENTRIES} entries: {large * 1e3:.1f} ms, '
          f'ratio {large / small:.1f} (best of 5)')
    return 0 if large / small <= RATIO_MAX else 1


if __name__ == '__main__':
    sys.exit(main())
