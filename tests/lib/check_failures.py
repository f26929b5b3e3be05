#!/usr/bin/env python3
"""What failed stands, test by test and with its reason, at the end of what a runner says, and count_junit.py finds it in a report of CTest's."""
import os
import subprocess
import sys
import tempfile
import xml.etree.ElementTree as ET
from pathlib import Path

HERE = Path(__file__).resolve().parent
sys.dont_write_bytecode = True
sys.path.insert(0, str(HERE))

from failures import LINES  # noqa: E402
from harness import eq, set_sanitizer_options  # noqa: E402

GROUP = '''
import os
import time
from harness import eq, test
@test(needs_fuse=False)
def is_right(t):
    pass
@test(needs_fuse=False)
def is_wrong(t):
    t.note('a figure')
    eq(1, 2, 'this')
@test(needs_fuse=False)
def says_much(t):
    raise AssertionError('much:\\n' + '\\n'.join('line %d' % i for i in range(100)))
@test(needs_fuse=False)
def is_missing(t):
    os.stat('/nowhere')
@test(needs_fuse=False, timeout=0.25)
def hangs(t):
    time.sleep(60)
def contains(text, word):
    eq(word in text, True)
@test(needs_fuse=False)
def hides_its_values(t):
    lines = ['first', 'x' * 1000000]
    contains(lines[0], 'second')
'''

CHECKED_GROUP = '''
import faults
from harness import eq, test
def upset_a_check():
    node = faults.Node('one', 'coterie', run_dir='/nowhere')
    faults.before(node)
    faults._session.call('add_problem', node, 'a check fails')
@test(needs_fuse=False)
def fails_a_check(t):
    upset_a_check()
@test(needs_fuse=False)
def fails_by_itself_too(t):
    upset_a_check()
    eq(1, 2)
'''


def report(*entries):
    """A file like CTest's, of (name, status, text) each."""
    suite = ET.Element('testsuite')
    for name, status, text in entries:
        case = ET.SubElement(suite, 'testcase', name=name, status=status, time='3.2')
        if status == 'fail':
            ET.SubElement(case, 'failure', message='')
        elif status == 'notrun':
            ET.SubElement(case, 'skipped', message='SKIP_RETURN_CODE=77')
        ET.SubElement(case, 'system-out').text = text
    f = tempfile.NamedTemporaryFile(suffix='.xml')
    ET.ElementTree(suite).write(f)
    f.flush()
    return f


def junit(*entries, options=()):
    """What count_junit.py says about them."""
    with report(*entries) as f:
        return subprocess.run([sys.executable, HERE / 'count_junit.py', *options, f.name], check=True, capture_output=True,
                              text=True).stdout.splitlines()


def of_skips():
    strict = ['--allowed-skips', HERE.parent / 'allowed-skips.toml']
    listed, refused = 'skipped  t (0.1 s)  needs the program etckeeper\n', 'FAILED   %s: skip is not in tests/allowed-skips.toml: %s'
    told = 'SKIPPED  mount.tools: 1 (needs the program etckeeper)'
    eq(junit(('mount.tools', 'run', listed + '2 passed, 0 failed, 1 skipped\n'), options=strict), ['2 0 1', told])
    eq(junit(('other', 'run', listed + '2 passed, 0 failed, 1 skipped\n'), options=strict),
       ['2 1 0', refused % ('other', 'needs the program etckeeper')])
    eq(junit(('mount.tools', 'run', listed + 'skipped  u  needs git\n2 passed, 0 failed, 3 skipped\n'), options=strict),
       ['2 2 1', refused % ('mount.tools', 'needs git'), refused % ('mount.tools', 'no reason given'), told])
    eq(junit(('mute', 'notrun', ''), options=strict), ['0 1 0', refused % ('mute', 'no reason given')])
    unit = ('unit', 'run', 'skipped  t  needs root\n100%: Checks: 7, Failures: 0, Errors: 0\n')
    eq(junit(unit), ['6 0 1', 'SKIPPED  unit: 1 (needs root)'])
    eq(junit(unit, options=strict), ['6 1 0', refused % ('unit', 'needs root')])
    for nothing in ('0 passed, 0 failed\n', '100%: Checks: 0, Failures: 0, Errors: 0\n'):
        eq(junit(('empty', 'run', nothing)), ['0 1 0', 'FAILED   empty: it ran no test'])


def of_sanitizer_logs():
    set_sanitizer_options('/first')
    set_sanitizer_options('/second')
    eq(['log_path=/%s/' % test in os.environ['ASAN_OPTIONS'] for test in ('first', 'second')], [False, True], 'whose log it is')


def of_reports():
    check = 'Running suite(s): a\n50%: Checks: 4, Failures: 1, Errors: 1\n/x/test_a.c:12:F:a:goes_wrong:0: Assertion \'n == 2\' failed: n == 1, 2 == 2\n' \
            '/x y/test_b.c:9:E:b:crashes:0: (after this point) Received signal 11 (Segmentation fault)\n'
    eq(junit(('unit.a', 'fail', check)),
       ['2 2 0', 'FAILED   unit.a: goes_wrong: Assertion \'n == 2\' failed: n == 1, 2 == 2 (test_a.c:12)',
        'FAILED   unit.a: crashes: (after this point) Received signal 11 (Segmentation fault) (test_b.c:9)'])
    eq(junit(('a', 'fail', 'failed   a.b (1 s)\nmuch\nFAILED   b: why\n         more\n         still\nFAILED   c: too\n3 passed, 2 failed, 0 skipped\n')),
       ['3 2 0', 'FAILED   a: b: why', ' ' * 18 + 'more', ' ' * 18 + 'still', 'FAILED   a: c: too'])
    eq(junit(('cut', 'fail', 'passed   cut.a (1 s)\nfailed   cut.b (1 s)\nmuch\n')), ['0 1 0', 'FAILED   cut: cut.b (1 s)'])
    eq(junit(('bare', 'fail', 'one\nlast words\n\n0 passed, 1 failed\n'), ('mute', 'fail', '')),
       ['0 2 0', 'FAILED   bare: last words, after 3 s', 'FAILED   mute: nothing was said, after 3 s'])
    eq(junit(('asan', 'fail', '==9==ERROR\nSUMMARY: AddressSanitizer: heap-use-after-free a.c:3 in f\n==9==ABORTING\n')),
       ['0 1 0', 'FAILED   asan: SUMMARY: AddressSanitizer: heap-use-after-free a.c:3 in f'])
    eq(junit(('good', 'run', '100%: Checks: 7, Failures: 0, Errors: 0\n'), ('skip', 'notrun', 'skipped  x  no fuse\n0 passed, 0 failed, 1 skipped\n')),
       ['7 0 1', 'SKIPPED  skip: 1 (no fuse)'])
    eq(len(junit(('many', 'fail', ''.join('FAILED   t%d: x\n' % i for i in range(30))))), 1 + 10 + 1)


def run_group(*arguments, known=None, group=GROUP, more=''):
    """Runs the group as mount.some. `known` has the expected failure of each listed test, and `more` is added to the last entry."""
    with tempfile.TemporaryDirectory(prefix='coterie-test.%s' % os.environ.get('COTERIE_RUN', '')) as tests:
        (Path(tests) / 'known-failures.toml').write_text(''.join(
            '[[known]]\ntest = %r\nfailure = %r\nreason = "why"\n' % pair for pair in (known or {}).items()) + more)
        directory = Path(tests) / 'mount'
        directory.mkdir()
        (directory / 'test_some.py').write_text(group)
        main = directory / 'run.py'
        main.write_text('import sys\nsys.dont_write_bytecode = True\nsys.path.insert(0, %r)\nimport harness\nsys.exit(harness.main(%r))\n' % (str(HERE), str(directory)))
        return subprocess.run([sys.executable, str(main), 'some', *arguments], capture_output=True, text=True, stdin=subprocess.DEVNULL,
                              env={**os.environ, 'COTERIE_TIMEOUT_FACTOR': '2'})  # whatever this very test is given


def of_known_failures():
    done = run_group('--only=is_wrong', known={'mount.some.is_wrong': 'got 1, wanted'})
    eq((done.returncode, junit(('mount.some', 'run', done.stdout), options=['--allowed-skips', HERE.parent / 'allowed-skips.toml'])),
       (0, ['0 0 0', 'KNOWN    mount.some: is_wrong: this: got 1, wanted 2 (test_some.py:11)']))
    for test, name, failure, said in (('is_wrong', 'mount.some.is_wrong', 'got 3', 'expects only this: got 3'),
                                      ('is_right', 'mount.some.is_right', 'got 1', 'is_right: passes now: remove it from the list'),
                                      ('is_right', 'mount.some.is_gone', 'got 1', 'mount.some.is_gone is no test'),
                                      ('is_right', 'mount.other.is_wrong', 'got 1', 'mount.other.is_wrong is no test'),
                                      ('is_right', 'other.some.is_wrong', 'got 1', 'other.some.is_wrong is no test')):
        done = run_group('--only=' + test, known={name: failure})
        eq((done.returncode, said in done.stdout + done.stderr), (1, True), done)


def of_shared_checks():
    done = run_group('--only=fails_a_check', group=CHECKED_GROUP)
    eq((done.returncode, 'FAILED   fails_a_check: one: a check fails' in done.stdout), (1, True), done)
    done = run_group(group=CHECKED_GROUP, known={'mount.some.' + name: 'a check fails' for name in ('fails_a_check', 'fails_by_itself_too')})
    eq(['KNOWN    fails_a_check' in done.stdout, 'FAILED   fails_by_itself_too' in done.stdout], [True, True], done)
    for elsewhere, status in ('a check fails', 0), ('another check fails', 1):
        done = run_group('--only=fails_a_check', group=CHECKED_GROUP, known={'mount.some.fails_by_itself_too': 'got 1'},
                         more='elsewhere = %r' % elsewhere)
        eq((done.returncode, 'KNOWN    fails_a_check' in done.stdout), (status, status == 0), done)


def of_a_runner():
    """False where there can be no namespaces."""
    done = run_group()
    if done.returncode == 77:
        return False
    said = done.stdout.splitlines()
    end = said[said.index(next(line for line in said if line.startswith('FAILED '))):]
    eq(end[:2], ['FAILED   is_wrong: this: got 1, wanted 2 (test_some.py:11)', ' ' * 9 + 'a figure'])
    eq(end[2:4], ['FAILED   says_much: much: (test_some.py:14)', ' ' * 9 + 'line 0'])
    eq(end[2 + LINES:4 + LINES], [' ' * 9 + 'line %d' % (LINES - 1), ' ' * 9 + '... and more, above'])
    eq(end[4 + LINES:], ["FAILED   is_missing: FileNotFoundError: [Errno 2] No such file or directory: '/nowhere' (test_some.py:17)",
                         'FAILED   hangs: no report: ended by the time limit of 0.5 s',
                         'FAILED   hides_its_values: got False, wanted True (test_some.py:22)',
                         ' ' * 9 + "text = 'first'", ' ' * 9 + "word = 'second'", '1 passed, 5 failed, 0 skipped'])
    outer = said[said.index('--- variables of hides_its_values (test_some.py)') + 1]
    assert outer.startswith("    lines = ['first', 'xxx") and len(outer) < 3000, outer[:100]
    return True


of_reports()
of_skips()
if not of_a_runner():
    print('skipped: no namespaces here')
    sys.exit(77)
of_known_failures()
of_shared_checks()
of_sanitizer_logs()
