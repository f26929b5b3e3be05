"""The recordings are complete and genuine, and the comparer notices what breaks a script."""
import re
import shutil
import subprocess
from unittest import mock

import comparer
import recordings
import releases
import situations
from daemon import BIN
from harness import eq, test
from situations import HERE, Situation

PUT = HERE / 'situations/commands/put.sh'


def refused(message, function, *arguments):
    try:
        function(*arguments)
    except AssertionError as e:
        assert message in str(e), str(e)
    else:
        raise AssertionError(f'accepted, instead of: {message}')


@test(needs_fuse=False)
def every_script_has_a_group_and_one_result(t):
    every, entries = situations.find(), comparer.differences()
    for s in every:
        assert (HERE / f'test_{s.subject}.py').exists(), f'no group runs {s.name}'
        comparer.expected(s.name, recordings.read(s), entries.get(s.name))
    eq(set(HERE.glob('recorded/*/*')) - set(map(recordings.path_of, every)), set(),
       'recordings without a script')


def commands_below(binaries, command):
    """Yields its subcommands at all depths, as the completion lists them."""
    line = command.replace('coterie', 'coterie help', 1) + ' '
    listed = subprocess.check_output([binaries / 'coterie', 'completion', 'candidates', line],
                                     text=True)
    for name in re.findall(r'^(\S+)\t', listed, re.M):
        yield f'{command} {name}'
        yield from commands_below(binaries, f'{command} {name}')


def missing_from(text, commands):
    code = re.sub(r'(^| )#.*', '', text, flags=re.M)
    return [command for command in commands if not re.search(rf'\b{command}(?![\w-])', code)]


@test(needs_fuse=False)
def every_command_has_a_script(t):
    """A new command gets one with the next release, since only a release can record it."""
    released = set(commands_below(releases.programs(BIN.parent), 'coterie'))
    commands = [command for command in commands_below(BIN, 'coterie') if command in released]
    text = ''.join(s.script.read_text() for s in situations.find())
    eq(missing_from(text, commands), [], 'commands without a script in tests/scripts/situations')
    for command in 'coterie scrub', 'coterie cluster conf reload':
        eq(missing_from(text.replace(command, f'{command}s # {command}'), commands), [command])


@test(needs_fuse=False)
def a_changed_script_needs_a_new_recording(t):
    copy = t.dir / 'commands/put.sh'
    copy.parent.mkdir()
    copy.write_text('# Another description.\n' + PUT.read_text())
    assert recordings.read(Situation(copy))
    copy.write_text(PUT.read_text() + 'true\n')
    refused('no up-to-date recording', comparer.check, Situation(copy))


@test(needs_fuse=False)
def a_new_release_needs_new_recordings(t):
    with mock.patch('releases.LAST', '99.0.0'):
        refused('no up-to-date recording', comparer.check, Situation(PUT))


@test(needs_fuse=False)
def stale_and_malformed_entries_fail(t):
    recorded = ['KEY y', 'a', 'KEY x']
    eq(comparer.expected('s', recorded, None), ['a', 'KEY x', 'KEY y'])
    eq(comparer.expected('s', recorded, {'result': 'c\n'}), ['c', 'KEY x', 'KEY y'])
    refused('the release has that result', comparer.expected, 's', recorded, {'result': 'a\n'})
    entry = '[[difference]]\nscripts = ["s"]\nresult = "c"\nwhy = "reason"\n'
    eq([list(comparer.parse_differences(text, {'s'})) for text in ('', entry)], [[], ['s']])
    for message, text in (('does not exist', entry.replace('"s"', '"gone"')), ('twice', entry * 2),
                          ('an entry needs', entry.replace('reason', '')),
                          ('an entry needs', entry + 'other = "key"')):
        refused(message, comparer.parse_differences, text, {'s'})


@test(**comparer.TEST_OPTIONS)
def broken_programs_are_caught(t):
    def check_with(put):
        (t.dir / 'coterie').write_text(f'#!/bin/bash\n[ "$1" = put ] || exec real "$@"\n'
                                       f'set -o pipefail\n{put}\n')
        (t.dir / 'coterie').chmod(0o755)
        comparer.check(Situation(PUT), t.dir)

    shutil.copy(BIN / 'coteried', t.dir)
    shutil.copy(BIN / 'coterie', t.dir / 'real')
    check_with('''real "$@" | sed '1s/^{/{"added": 1,/' ''')
    for message, put in (('+present: exit 1', 'real "$@" || exit 1'),
                         ('+./f f 600', 'real "$@" --mode 0600'),
                         ('+./f:B', 'tr b B | real "$@"'),
                         ('+STDERR echo a | try absent', 'echo advice >&2; real "$@"'),
                         ('+STDERR echo b | coterie put', 'echo advice >&2; real "$@"'),
                         ('missing: KEY put', '''real "$@" | sed 's/":/_renamed":/' ''')):
        refused(message, check_with, put)


@test(**comparer.TEST_OPTIONS)
def a_script_that_lacks_a_program_has_no_result(t):
    script = t.dir / 'lacking.sh'
    script.write_text('. /run/sandbox/common.sh\necho "[$(no-such-tool)]"\n')
    refused('no-such-tool is not installed', Situation(script).play, BIN)


@test(tier='nightly', timeout=3600, programs=situations.PROGRAMS)
def the_release_still_prints_what_is_recorded(t):
    def replay(s):
        eq(recordings.take(s), recordings.read(s), s.name)

    situations.side_by_side(replay, situations.find())
