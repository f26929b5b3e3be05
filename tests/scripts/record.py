#!/usr/bin/env python3
"""Records what scripts print with the last release, where that is not recorded yet.

Run it as root. The programs are built from the commit in tests/lib/releases.py. No option selects
others."""
import argparse
import sys
from pathlib import Path

sys.dont_write_bytecode = True
sys.path.insert(0, str(Path(__file__).resolve().parents[1] / 'lib'))

import logins  # noqa: E402
import machine  # noqa: E402
import recordings  # noqa: E402
import situations  # noqa: E402


def record(situation, times):
    lines = recordings.take(situation)
    for _ in range(times - 1):
        again = recordings.take(situation)
        assert again == lines, (f'{situation.name} is unsteady. One run gave\n'
                                f'{recordings.as_text(lines)}and another\n'
                                f'{recordings.as_text(again)}')
    recordings.write(situation, lines)
    print(f'recorded {situation.name}', flush=True)


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument('names', nargs='*', metavar='SUBJECT/NAME', help='record these again')
    parser.add_argument('--times', type=int, default=3, help='runs that must agree (default: 3)')
    options = parser.parse_args()
    known = {situation.name: situation for situation in situations.find()}
    if unknown := set(options.names) - known.keys():
        parser.error(f'no such script: {" ".join(sorted(unknown))}; write it as lock/nested')
    names = options.names or [name for name in known if not recordings.read(known[name])]
    if not names:
        print('all recordings are up to date')
        return
    machine.need_root()
    machine.need_fuse()
    machine.need_program(*situations.PROGRAMS)
    logins.leave_login()
    situations.side_by_side(lambda s: record(s, options.times), map(known.get, names))


if __name__ == '__main__':
    try:
        main()
    except (AssertionError, machine.Skip) as e:
        sys.exit(f'record.py: {e}')
