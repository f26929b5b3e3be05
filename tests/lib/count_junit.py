#!/usr/bin/env python3
"""Counts what a CTest run did, from its JUnit report: `PASSED FAILED SKIPPED` on the first line, then one line per failed test or skipped entry,
with what it said. Below a failed test, indented, stands more of it where its runner told (failures.py).
usage: count_junit.py [--allowed-skips FILE] REPORT    with FILE, a skip that it does not list is a failure
       count_junit.py --brief-skips REPORT...          one line for all skips, with their remedies
       count_junit.py --slowest REPORT...              the ten slowest entries

A known failure is in none of these numbers, and gets a line that begins with KNOWN.

An entry that says how many tests it had (`N passed, N failed, N skipped`, or libcheck's line) counts as that many, any other as one. An entry
that CTest calls failed counts as one failure at least, whatever it says.
"""
import argparse
import re
import sys
import tomllib
import xml.etree.ElementTree as ET
from pathlib import Path

sys.dont_write_bytecode = True

from failures import INDENT, KNOWN, MARK, WIDTH  # noqa: E402
from skips import summarize  # noqa: E402

OWN = re.compile(r'^(\d+) passed, (\d+) failed(?:, (\d+) skipped)?\s*$', re.M)
LIBCHECK = re.compile(r'^\d+%: Checks: (\d+), Failures: (\d+), Errors: (\d+)\s*$', re.M)
# What failed, as runners say it. FILE:LINE:F:CASE:TEST:ITERATION: MESSAGE is libcheck's; E where it ended by a signal, LINE is then the last one that it passed.
TOLD = re.compile(r'^%s(.+(?:\n%s.*)*)' % (MARK, INDENT), re.M)
CHECKED = re.compile(r'^(?:\S*/|/[^:\n]*/)?([^\s/:]+):(\d+):[FE]:[^:\n]*:([^:\n]*):\d+: (.*)$', re.M)
IN_PLACE = re.compile(r'^failed +(.+)$', re.M)
EXPECTED = re.compile(r'^%s(.+)$' % KNOWN, re.M)
SANITIZER = re.compile(r'^SUMMARY: .*$|^.*: runtime error: .*$', re.M)
SKIP = re.compile(r'^skipped[: ] *(.*)$', re.M)  # skipped  TEST  REASON, or skipped: REASON
FAILURES = 10  # of one entry that are named


def reasons(text, seconds):
    """Why an entry failed, as far as it says: texts of one line or more."""
    found = [t.replace('\n' + INDENT, '\n' + 2 * INDENT) for t in TOLD.findall(text)]
    found += ['%s: %s (%s:%s)' % (test, said, file, line) for file, line, test, said in CHECKED.findall(text)]
    found = found or IN_PLACE.findall(text)
    if not found:
        lines = [line.strip() for line in text.splitlines() if line.strip() and not OWN.match(line) and not LIBCHECK.match(line)]
        found = SANITIZER.findall(text)[:1] or ['%s, after %.0f s' % (lines[-1] if lines else 'nothing was said', seconds)]
    return found[:FAILURES] + (['... and %d more' % (len(found) - FAILURES)] if len(found) > FAILURES else [])


def count(case, allowed):
    """(passed, failed, reasons of the skips, lines) of one entry. allowed(entry, reason): may it skip for that reason?"""
    name, status = case.get('name'), case.get('status')
    text = '\n'.join(e.text or '' for e in case.iter('system-out'))
    passed = failed = skipped = 0
    own = OWN.findall(text)
    skips = [line.split('  ')[-1].strip() for line in SKIP.findall(text)]
    if own:
        passed, failed, skipped = (int(x or 0) for x in own[-1])
    else:
        for checks, failures, errors in LIBCHECK.findall(text):
            failed += int(failures) + int(errors)
            passed += int(checks) - int(failures) - int(errors)
        passed = max(passed - len(skips), 0)  # libcheck counts a skipped test as passed
    skipped = max(skipped, len(skips))
    known = ['%s%s: %s' % (KNOWN, name, what) for what in EXPECTED.findall(text)]
    lines = []
    if case.find('failure') is not None or status == 'fail':
        failed = max(failed, 1)
        for why in reasons(text, float(case.get('time') or 0)):
            head, *more = why.splitlines()
            lines += ['%s%s: %s' % (MARK, name, head[:WIDTH]), *more]
    elif case.find('skipped') is not None or status in ('notrun', 'disabled'):
        if status == 'notrun' and case.find('skipped') is not None and 'SKIP_RETURN_CODE' not in case.find('skipped').get('message', ''):
            failed, lines = max(failed, 1), ['%s%s (%s)' % (MARK, name, case.find('skipped').get('message') or 'not run')]
        else:
            skipped = max(skipped, 1)
            passed = failed = 0
    elif passed + failed + skipped == 0 and not known:
        if own or LIBCHECK.search(text):
            failed, lines = 1, ['%s%s: it ran no test' % (MARK, name)]
        else:
            passed = 1
    skips += ['no reason given'] * (skipped - len(skips))
    refused = [why for why in skips if not allowed(name, why)]
    skips = [why for why in skips if why not in refused]
    lines += ['%s%s: skip is not in tests/allowed-skips.toml: %s' % (MARK, name, why) for why in sorted(set(refused))]
    return passed, failed + len(refused), skips, known + lines


def entries(report):
    return list(ET.parse(report).getroot().iter('testcase'))


def allowed_by(path):
    if not path:
        return lambda name, why: True
    with open(path, 'rb') as f:
        listed = {(name, skip['message']) for skip in tomllib.load(f)['skip'] for name in skip['entries']}
    return lambda name, why: (name, why) in listed or ('*', why) in listed


def print_slowest(reports):
    times = [(float(case.get('time') or 0), case.get('name'), Path(report).stem) for report in reports for case in entries(report)]
    print('slowest entries:')
    for row in sorted(times, reverse=True)[:10]:
        print('%6.0f s %s (%s)' % row)


def main():
    parser = argparse.ArgumentParser(usage=__doc__)
    parser.add_argument('--allowed-skips')
    parser.add_argument('--brief-skips', action='store_true')
    parser.add_argument('--slowest', action='store_true')
    parser.add_argument('reports', nargs='+')
    options = parser.parse_args()
    if options.slowest:
        print_slowest(options.reports)
        return
    allowed = allowed_by(options.allowed_skips)
    totals, lines, skipped = [0, 0, 0], [], []
    for report in options.reports:
        where = ' (%s)' % Path(report).stem if len(options.reports) > 1 else ''
        for case in entries(report):
            passed, failed, skips, said = count(case, allowed)
            totals = [a + b for a, b in zip(totals, (passed, failed, len(skips)))]
            if options.brief_skips:
                skipped += [(case.get('name'), why) for why in skips]
            elif skips:
                said.append('SKIPPED  %s: %d (%s)' % (case.get('name'), len(skips), '; '.join(sorted(set(skips)))))
            lines += [line if line.startswith(' ') else line + where for line in said]
    if skipped:
        lines.append(summarize(skipped))
    print(*totals)
    print('\n'.join(lines))


if __name__ == '__main__':
    main()
