"""Decides from the recordings and differences.toml what a script must print, and compares that.

A line that begins with KEY names a JSON key or a metric. Those of all releases must appear, in any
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
    for entry in tomllib.loads(text)['difference']:
        assert set(entry) in ({'scripts', 'why', 'holds'}, {'scripts', 'why', 'result'}) \
            and all(entry.values()), f'an entry needs scripts, why, and holds or result: {entry}'
        for name in entry['scripts']:
            assert name in names, f'differences.toml lists {name}, which does not exist'
            assert name not in entries, f'differences.toml lists {name} twice'
            entries[name] = entry
    return entries


def differences():
    return parse_differences((situations.HERE / 'differences.toml').read_text(),
                             {situation.name for situation in situations.find()})


def expected(name, outputs, entry):
    """The lines that hold, given each release's lines and the entry of differences.toml, if any."""
    assert outputs, f'{name} has no up-to-date recording; run tests/scripts/record.py'
    results = {version: result_of(lines) for version, lines in outputs.items()}
    result, *others = results.values()
    agree = all(other == result for other in others)
    if not entry:
        assert agree, (f'{name}: the releases differ; say in differences.toml which result holds\n'
                       + recordings.as_text(results))
    elif 'holds' in entry:
        assert not agree, f'{name}: the releases agree; remove it from differences.toml'
        assert entry['holds'] in results, f'{name}: {entry["holds"]} is no recorded release'
        result = results[entry['holds']]
    else:
        result = entry['result'].splitlines()
        assert result not in results.values(), \
            f'{name}: a release has that result; use `holds`, or remove it from differences.toml'
    return result + sorted(set().union(*map(keys_of, outputs.values())))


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
