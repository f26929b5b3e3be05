"""What users read: it fits the terminal, uses the field's words, and says what happened."""
import json
import os
import re
import subprocess

from daemon import BIN
from harness import eq, group_options, test
from terminals import run_on_terminal

group_options(__name__, tier='quick', labels=['asan-nightly'])

PRIVATE = re.compile(r'\b(medium|home|forgetful|unseen|donor|fate|sign of life|no right)\b', re.I)


def output(program, *argv):
    return subprocess.run([str(BIN / program), *argv], check=True, capture_output=True,
                          text=True).stdout


def on_terminal(d, columns, *argv, stream='stdout'):
    inherited = {name: None for name in ('stdin', 'stdout', 'stderr') if name != stream}
    _, text = run_on_terminal([BIN / 'coterie', '--run-dir', d.run_dir, *argv], columns,
                              env={**os.environ, 'NO_COLOR': '1'}, **inherited)
    return text


def too_wide(text, columns):
    return [line for line in text.splitlines() if len(line) > columns]


@test(needs_fuse=False)
def help_is_narrow_and_plain(t):
    overview = output('coterie', '--help')
    names = re.findall(r'^  ([a-z][a-z-]*)', overview, re.M)
    offered = output('coterie', 'completion', 'candidates', 'coterie ')
    eq([*names, 'help'], re.findall(r'(?m)^(\S+)\t', offered))
    eq(overview.split('Other:\n')[1].split('\n\n')[0].count('\n'), 1, 'a command has no group')
    for text in (overview, output('coteried', '--help'),
                 *(output('coterie', name, '--help') for name in names)):
        eq(too_wide(text, 100), [])
        eq(PRIVATE.findall(text), [], text)


@test
def reports_are_plain(t):
    d = t.daemon()
    for command in ('status', 'doctor', 'get', 'members', 'metrics'):
        text = on_terminal(d, 200, command).replace(str(t.dir), '').replace(str(BIN), '')
        eq((command, len(text) > 0, PRIVATE.findall(text)), (command, True, []))
    eq(PRIVATE.findall(output('coterie', 'doctor', '--help')), [])


@test
def status_shows_the_bytes_of_a_day(t):
    def written(status):
        return sum(status['counters'][part + '_bytes'] for part in ('log', 'content', 'home'))
    d = t.daemon()
    before = written(d.status())
    (d.mnt / 'file').write_bytes(os.urandom(1 << 20))
    status = d.status()
    rate, seconds = status['written_bytes_per_day'] / 86400, status['uptime_seconds']
    eq(rate * seconds <= written(status), True, status)
    eq(rate * (seconds + 2) >= written(status) - before >= 1 << 20, True, status)
    eq('per day' in d.coterie('status').stdout, False, 'no rate in the first minutes')


@test
def status_leads_with_the_state_and_advice(t):
    d = t.daemon()
    head = 'state   writable\nadvice  nothing to do\n\n'
    eq(d.coterie('status').stdout[:len(head)], head)
    eq(d.coterie('cluster', 'status').stdout.startswith(head + 'this node is standalone'), True)
    eq(json.loads(d.coterie('cluster', 'status', '--json').stdout)['digest'], d.status()['digest'])
    eq(d.coterie('nodes').stdout, d.coterie('members').stdout)
    d.coterie('set', 'inodes_max=16')
    for i in range(15):
        (d.mnt / str(i)).touch()
    eq(d.coterie('status').stdout.splitlines()[1],
       'advice  few inodes are left: remove files, or raise inodes_max')


@test
def get_lists_values_as_set_takes_them(t):
    d = t.daemon()
    d.coterie('set', 'user_size_max=1000', 'history_age_max=90min')
    before = [s['value'] for s in json.loads(d.coterie('get', '--json').stdout)]
    rows = [line.split() for line in d.coterie('get').stdout.splitlines()[1:]]
    values = {row[0]: row[1] for row in rows if len(row) == 4}
    wanted = {'tree_size_max': '1G', 'commit_bytes': '8M', 'user_size_max': '1000',
              'history': 'yes', 'direct': 'yes', 'history_age_max': '90min'}
    eq({name: values[name] for name in wanted}, wanted)
    d.coterie('set', *('%s=%s' % pair for pair in values.items() if pair[0] != 'feature_level'))
    eq([s['value'] for s in json.loads(d.coterie('get', '--json').stdout)], before)
    eq([d.coterie('get', name).stdout for name in ('tree_size_max', 'history')],
       ['1073741824\n', '1\n'])


@test
def tables_fit_and_lose_nothing(t):
    d = t.daemon()
    settings = json.loads(d.coterie('get', '--json').stdout)
    piped = d.coterie('get').stdout
    eq([line.split()[0] for line in piped.splitlines()[1:]], [s['name'] for s in settings])
    eq(too_wide(piped, 100), [])
    findings = json.loads(d.coterie('--run-dir', t.dir / 'none', 'doctor', '--json',
                                    check=False).stdout)
    remedies = [f['remedy'] for f in findings if f['check'] == 'daemon']
    eq(len(remedies) > 0 and all(remedies), True)
    for columns in (60, 80, 100, 160):
        for argv, texts in ((['get'], [s['help'] for s in settings]), (['status'], ['on disk:']),
                            (['--run-dir', str(t.dir / 'none'), 'doctor'], remedies)):
            shown = on_terminal(d, columns, *argv)
            eq([line for line in too_wide(shown, columns) if str(t.dir) not in line], [])
            eq([text for text in texts if text not in ' '.join(shown.split())], [])


@test(needs_fuse=False)
def usage_errors_name_what_is_missing(t):
    for argv, says in (('set', 'NAME=VALUE is missing'), ('check', 'DATABASE is missing'),
                       ('backup', 'FILE is missing'), ('restore x', '--db DATABASE is missing'),
                       ('restore x --db', '--db needs a value'), ('log -n', '-n needs a value'),
                       ('node set a', 'VALUE is missing'), ('lock', 'NAME is missing'),
                       ('lock a', '"-- COMMAND" is missing'), ('probe-sync', 'DIRECTORY is'),
                       ('bench write', 'DIRECTORY is missing'), ('conflicts drop', '--all is'),
                       ('cluster crate x', 'unknown subcommand "crate"; did you mean "create"?'),
                       ('cluster conf aply', 'unknown subcommand "aply"; did you mean "apply"?'),
                       ('cluster add a b', 'unexpected argument "b"'),
                       ('cluster remove a --dry-run', 'remove does not take --dry-run'),
                       ('cluster add a --address 127.0.0.1 --address 127.0.0.1', 'given twice'),
                       ('restore a b --db c', 'unexpected argument "b"'),
                       ('import pmxcfs a b --db c', 'unexpected argument "b"')):
        done = subprocess.run([str(BIN / 'coterie'), *argv.split()], capture_output=True, text=True)
        eq((argv, done.returncode, says in done.stderr), (argv, 2, True), done.stderr)


@test
def usage_has_its_own_line_on_a_terminal(t):
    d = t.daemon()
    piped = d.coterie('backup', check=False).stderr.rstrip().split('; ')
    eq([part.split()[0] for part in piped], ['coterie', 'usage:', 'see'])
    eq(on_terminal(d, 80, 'backup', stream='stderr').splitlines(), piped)


@test
def positions_have_one_form_on_a_terminal(t):
    def check(piped, *argv):
        for text, form in ((d.coterie(*argv).stdout, piped),
                           (on_terminal(d, 200, *argv), r'\d+\.\d+')):
            assert re.search(f'position +{form}, ', text), text
    d = t.daemon()
    check(r'epoch \d+, sequence \d+', 'status')
    check(r'\(\d+, \d+\)', 'backup', '--replace', t.dir / 'backup')
    d.stop()
    check(r'\(\d+, \d+\)', 'check', d.db)


@test
def changes_are_reported(t):
    d = t.daemon()
    (d.mnt / 'file').write_text('x')
    for argv, says in (('set file_size_max=32M', 'set file_size_max to 32M for the cluster'),
                       ('set log_level=info',
                        'set log_level to info on this node, until the daemon stops or restarts'),
                       ('sync', 'all changes are on disk'),
                       ('node set role a', 'set role on this node'),
                       ('log --append x', 'added 1 message to the cluster log')):
        eq(d.coterie(*argv.split()).stdout, says + '\n')
        eq(d.coterie('--json', *argv.split()).stdout,
           '{\n  "changed": false\n}\n' if argv.startswith('set ') else '')
    eq(d.coterie('dump', t.dir / 'a.tar').stdout.startswith('1 file, '), True)
    d.expect_alive = False
    eq(d.coterie('stop').stdout, 'stopped the daemon\n')
    d.wait_gone()
