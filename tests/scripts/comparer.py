"""Decides from the recordings and differences.toml what a script must print, and compares that.

A line that begins with KEY names a JSON key or a metric. Those of the release must appear, in any
order, and more may. All other lines are the result, which must be exact."""
import difflib
import tomllib

import daemon
import recordings
import situations
from registry import test

TEST_OPTIONS = {'timeout': 2 * situations.TIME_LIMIT, 'programs': situations.PROGRAMS}


def result_of(lines):
    return [line for line in lines if not line.startswith('KEY ')]


def keys_of(lines):
    return {line for line in lines if line.startswith('KEY ')}


def parse_differences(text, names):
    """Returns the entries by the name of the situation, which must be among `names`."""
    entries = {}
    for entry in tomllib.loads(text).get('difference', []):
        assert set(entry) == {'scripts', 'why', 'result'} and all(entry.values()), \
            f'an entry needs scripts, why and result: {entry}'
        for name in entry['scripts']:
            assert name in names, f'differences.toml lists {name}, which does not exist'
            assert name not in entries, f'differences.toml lists {name} twice'
            entries[name] = entry
    return entries


def differences():
    return parse_differences((situations.HERE / 'differences.toml').read_text(),
                             {situation.name for situation in situations.find()})


def expected(name, recorded, entry):
    """The lines that hold, given the recorded ones and the entry of differences.toml, if any."""
    assert recorded, f'{name} has no up-to-date recording; run tests/scripts/record.py'
    result = entry['result'].splitlines() if entry else result_of(recorded)
    assert not entry or result != result_of(recorded), \
        f'{name}: the release has that result; remove it from differences.toml'
    return result + sorted(keys_of(recorded))


def mismatches(wanted, got):
    return [*difflib.unified_diff(result_of(wanted), result_of(got), 'wanted', 'got', lineterm=''),
            *(f'missing: {key}' for key in sorted(keys_of(wanted) - keys_of(got)))]


def check(situation, programs=None):
    name = situation.name
    wanted = expected(name, recordings.read(situation), differences().get(name))
    done = situation.play(programs or daemon.BIN)
    found = mismatches(wanted, done.stdout.splitlines())
    assert not found, '\n'.join([f'{name} is broken', *found, 'standard error:', done.stderr])


def add_tests(module_name):
    """Gives test_SUBJECT.py a test for each script of that subject. Those that sleep share one."""
    def add(name, function):
        function.__module__, function.__name__ = module_name, name
        test(function, **TEST_OPTIONS)

    own = [s for s in situations.find() if f'test_{s.subject}' == module_name]
    sleepers = [s for s in own if 'sleeps' in s.options]
    for situation in own:
        if situation not in sleepers:
            add(situation.name.partition('/')[2], lambda t, s=situation: check(s))
    if sleepers:
        add('those_that_sleep', lambda t: situations.side_by_side(check, sleepers))
