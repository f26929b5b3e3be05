"""Help follows the subcommand and the width of the terminal."""
import re
import shlex
import subprocess

from daemon import BIN
from harness import eq, group_options, test
from machine import need_program
from terminals import run_on_terminal

group_options(__name__, tier='quick', labels=['asan-nightly'])


def piped(*argv):
    return subprocess.run([BIN / 'coterie', *argv], check=True, capture_output=True,
                          text=True).stdout


def shown(columns, program, *argv):
    """Standard output and standard error on a terminal."""
    _, text = run_on_terminal([BIN / program, *argv], columns, stdin=None)
    return text.replace('\r', '')


def pages(*words):
    """The command, and all commands and subcommands below it."""
    yield words
    answer = piped('completion', 'candidates', ' '.join(['coterie', 'help', *words, '']))
    for name in re.findall(r'(?m)^(\S+)\t', answer):
        yield from pages(*words, name)


def widest(text):
    return max(text.splitlines(), key=len)


@test(needs_fuse=False, timeout=240)
def every_page_fits_the_terminal(t):
    everything = list(pages())
    eq((len(everything) > 90, ('cluster', 'conf', 'apply') in everything), (True, True))
    for words in everything:
        plain = piped(*words, '--help')
        eq(plain.startswith(' '.join(['usage: coterie', *words])), True, plain)
        eq(len(widest(plain)) <= 100, True, widest(plain))
        eq(piped('help', *words), plain)
        for columns in 60, 80, 120:
            text = shown(columns, 'coterie', *words, '--help')
            eq(len(widest(text)) <= columns, True, (words, columns, widest(text)))
            eq(text.replace(' \\\n', ' ').split(), plain.split(), 'nothing is lost')
    for program, *argv in ['coterie'], ['coteried', '--help']:
        for columns in 60, 80:
            line = widest(shown(columns, program, *argv))
            eq(columns - 20 < len(line) <= columns, True, line)
    eq(len(widest(shown(120, 'coterie', 'lock', '--help'))) > 100, True)


@test(needs_fuse=False)
def a_broken_example_is_the_same_command(t):
    def examples(text):
        return [shlex.split(line) for line in text.split('\n\n')[-1].splitlines()]
    narrow = shown(60, 'coterie', 'lock', '--help')
    eq('\\\n' in narrow, True, narrow)
    eq(examples(narrow.replace('\\\n', '')), examples(piped('lock', '--help')))


@test(needs_fuse=False)
def a_subcommand_has_its_own_page(t):
    add = piped('cluster', 'add', '--help')
    eq(re.findall(r'(?m)^  (\S+)', add),
       ['--address', '--name', '--dry-run', '--ssh', '--force', '-y,', 'coterie'])
    eq(add.splitlines()[-1], '  coterie cluster add two.example.org')
    for argv in (['cluster', 'add', 'host', '--typo', '-h'], ['cluster', '--help', 'add'],
                 ['cluster', '--run-dir', 'x', '--yes', 'add', '--help']):
        eq(piped(*argv), add)
    eq(re.findall(r'(?m)^  (-\S+)', piped('repo', 'list', '--help')), ['--json'])
    eq(re.findall(r'(?m)^  ([a-z]+)', piped('help', 'cluster', 'conf')),
       ['apply', 'put', 'install', 'reload', 'coterie'])
    for word in 'typo', 'enroll':
        eq(piped('cluster', word, '--help'), piped('cluster', '--help'))
    eq('\nsee coterie cluster add --help' in shown(80, 'coterie', 'cluster', 'add'), True)


@test(needs_fuse=False, tier='full')
def manual_pages_fit_80_columns(t):
    need_program('groff')
    sources = sorted((BIN.parent / 'man').glob('*.[158]'))
    eq(len(sources) > 5, True)
    for source in sources:
        text = subprocess.run(['groff', '-k', '-mdoc', '-Tascii', '-P-cbou', '-rLL=78n', source],
                              check=True, capture_output=True, text=True).stdout
        eq(len(widest(text)) <= 80, True, (source.name, widest(text)))
        eq(' to never' in text, False, source.name)


@test(needs_fuse=False)
def the_overview_begins_with_a_few_commands_that_exist(t):
    first, rest = piped('--help').split('\n\n', 2)[1:]
    names = re.findall(r'(?m)^    ([a-z]+) ', first)
    eq(names, ['cluster', 'status', 'changes', 'undo', 'backup', 'help'])
    eq(set(names) - set(re.findall(r'(?m)^  ([a-z]+) ', rest)), {'help'})
    assert 'history lists single versions' in ' '.join(first.split()), first
