"""The rules of the command line hold for every command and option that --help lists."""
import json
import os
import re
import subprocess
from pathlib import Path

from daemon import BIN
from harness import eq, group_options, test

group_options(__name__, labels=['asan-nightly'])

# These would configure the machine or run for long, if their arguments were accepted.
GLOBAL = ('--run-dir', '--timeout', '--color', '--no-pager')
NOT_RUN = {'cluster create', 'bench stream', 'service run'}
REQUIRED = {'restore': ['--db', 'new.db'], 'import pmxcfs': ['--db', 'new.db'],
            'cluster join': ['--db', 'new.db'], 'show': ['--at', '1.1'], 'revert': ['--to', '1.1'],
            'repo restore': ['--to', 'out'], 'log': ['--append'], 'rule add': ['--file', 'none']}


def coterie(t, *argv):
    return subprocess.run([str(BIN / 'coterie'), '--run-dir', str(t.dir / 'none'), *argv],
                          cwd=t.dir, stdin=subprocess.DEVNULL, capture_output=True, text=True)


def tables(t):
    """{command or subcommand: (operands, {option: takes a value})}, as --help shows them."""
    found = {}
    for name in re.findall(r'(?m)^  ([a-z][a-z-]*)', coterie(t, '--help').stdout):
        text = coterie(t, name, '--help').stdout
        usage = re.sub(r'\n +', ' ', text).split('\n')[0].split('coterie ' + name)[1]
        current = name
        found[name] = (re.sub(r'\[-[^]]*\]+|--\S+ \S+|\[forget.*?\]', '', usage).split(), {})
        rows = text.split('\n\n')[-2] if '[' in usage or '…' in usage else ''
        for head in re.findall(r'(?m)^ {2,4}(\S+(?: \S+)*)  ', rows):
            words = re.sub(r'^-\w, ', '', head).split()
            if words[0].startswith('-'):
                found[current][1][words[0].split('[')[0]] = len(words) > 1
            else:
                current = ' '.join([name, *(w for w in words if w.islower())])
                found[current] = ([w for w in words if not w.islower()], {})
    eq(len(found) > 75, True, sorted(found))
    return found


@test(needs_fuse=False, timeout=240)
def two_dashes_end_the_options(t):
    tried = 0
    for name, (operands, _) in tables(t).items():
        if '…' in operands or '…]' in operands or name in NOT_RUN:
            continue
        required = len(' '.join(operands).split('[')[0].split())
        words = ['-x=%d' % tried] * (required or len(operands[:1]))  # a file that does not exist
        argv = [*name.split(), *REQUIRED.get(name, []), '--', *words]
        done = coterie(t, *(['lock', 'x', '--', '-x'] if name == 'lock' else argv))
        eq((argv, '; usage: ' in done.stderr), (argv, False), done.stderr)
        tried += 1
    eq(tried > 60, True, tried)
    eq(coterie(t, '--', 'version').stdout, coterie(t, 'version').stdout)


@test(needs_fuse=False, timeout=240)
def an_option_is_no_value(t):
    tried = 0
    for name, (_, options) in tables(t).items():
        for option in (o for o, takes_value in options.items() if takes_value):
            for value in {*options, '--json', '--', ''}:
                done = coterie(t, *name.split(), option, value)
                eq((name, value, done.returncode, option + ' needs a value' in done.stderr),
                   (name, value, 2, True), done.stderr)
                tried += 1
    eq(tried > 300, True, tried)
    eq(list(t.dir.iterdir()), [])


@test(needs_fuse=False)
def completion_and_manual_have_every_option(t):
    def offered(line):
        answer = coterie(t, 'completion', 'candidates', '--', 'coterie ' + line).stdout
        return {row.split('\t')[0] for row in answer.splitlines()[2:]}
    page = (BIN.parent / 'man/coterie.1').read_text().replace('\\-', '-')
    for name, (_, options) in tables(t).items():
        command = name.split()[0]
        parents, _, last = name.rpartition(' ')
        eq((name, last in offered(parents + ' ')), (name, True))
        eq((name, {*options, *GLOBAL, '--help'} - offered(name + ' -')), (name, set()))
        section = re.search(r'(?s)\n\.It Ic %s[ \n].*?\n\.Ed' % command, page)[0]
        for word in [*name.split()[1:], *options]:
            eq((name, word, word in section), (name, word, True))


@test(needs_fuse=False, timeout=240)
def global_options_follow_every_command(t):
    """A wrong value shows that the option was read, and keeps the command from running."""
    for name, (_, options) in tables(t).items():
        if name.startswith('node '):  # there, it is text
            continue
        words = name.split()
        for at in range(1, len(words) + 1):
            done = coterie(t, *words[:at], '--run-dir=', *words[at:])
            eq((name, done.returncode, '--run-dir needs a value' in done.stderr), (name, 2, True))
        done = coterie(t, *words, '--timeout', '0')
        valid = 'valid: 1ms to 24h' if '--timeout' in options else 'valid: 1s to 24h'
        eq((name, done.returncode, valid in done.stderr), (name, 2, True))


@test
def global_options_reach_the_daemon(t):
    d = t.daemon()
    there = ['--run-dir', str(d.run_dir)]  # the last one counts

    def output(*argv):
        done = coterie(t, *argv)
        eq((argv, done.returncode), (argv, 0), done.stderr)
        return done.stdout

    eq(json.loads(output('status', *there, '--timeout=5s', '--json'))['run_dir'], str(d.run_dir))
    output('node', *there, 'set', 'a', '1')
    output('node', 'set', *there, 'b', '2')
    output('node', 'set', 'c', '3', *there)
    eq([output('node', 'get', 'self', key, *there) for key in 'abc'], ['1\n', '2\n', '3\n'])
    eq(output('lock', 'x', *there, '--', 'echo', '--run-dir', 'y', '--timeout'),
       '--run-dir y --timeout\n')
    (d.mnt / 'secret').write_text('x')
    eq('forgotten' in output('history', *there, 'forget', str(d.mnt / 'secret'), '--json'), True)
    eq('valid: 1ms to 24h' in coterie(t, 'service', '--timeout', '0', 'wait', 'x').stderr, True)
    eq('--run-dir needs a value' in coterie(t, 'status', '--run-dir', '--timeout=5').stderr, True)
    eq('did you mean "--run-dir"' in coterie(t, 'status', '--rundir', 'x').stderr, True)


@test
def an_unset_variable_changes_nothing(t):
    d = t.daemon()
    (t.dir / 'source').mkdir()
    (t.dir / 'source/app.conf').write_text('x')
    done = subprocess.run(['sh', '-c', '"$0" --run-dir "$1" apply "$2" --to $UNSET --dry-run',
                           BIN / 'coterie', d.run_dir, t.dir / 'source'],
                          cwd=d.mnt, capture_output=True, text=True)
    eq((done.returncode, '--to needs a value' in done.stderr), (2, True), done.stderr)
    eq(list(d.mnt.iterdir()), [])


@test
def unusual_released_lines_keep_their_meaning(t):
    d = t.daemon()
    for value in '-5', '--other', '--', '-', '', '--timeout', '--run-dir=/x':
        d.coterie('node', 'set', 'key', value)
        eq(d.coterie('node', 'get', '', 'key').stdout, value + '\n')
    d.coterie('log', '--append', '--tag', '-t', 'run', '-n', '3', '--json', '--', '--help')
    entry = json.loads(d.coterie('log', '-n=1', '--json').stdout)[0]
    eq((entry['tag'], entry['text']), ('-t', 'run -n 3 -- --help'))
    d.coterie('log', '--append', '--tag', '--timeout', 'took', '--timeout', '5')
    entry = json.loads(d.coterie('log', '-n=1', '--json').stdout)[0]
    eq((entry['tag'], entry['text']), ('--timeout', 'took --timeout 5'))
    d.coterie('put', d.mnt / 'file', '--owner', '12', '--owner', ':34', '--mode=0', '--mode', '640')
    st = (d.mnt / 'file').stat()
    eq((st.st_uid, st.st_gid, st.st_mode), (12, 34, 0o100640))
    eq('/file' in d.coterie('history', '--since', '10m', 'ago', d.mnt).stdout, True)
    eq(d.coterie('history', 'forget', d.mnt, '--since', '1.1', check=False).returncode, 2)
    d.coterie('rule', '--fix', 'add', 'modes', 'mode', '/file', 'file=0600')
    eq((d.mnt / 'file').stat().st_mode, 0o100600)
    eq(d.coterie('lock', '--wait=1s', '--wait', 'x', '--', 'echo', '', '-h').stdout, ' -h\n')


# In this order, on one daemon. M is its mount point.
JSON_WALK = '''status; members; nodes; doctor; usage; locks; cluster status; cluster upgrade; get
    set inodes_max=1000; rule add r unique /u/*; rule list; rule remove r; sync; scrub; put M/put
    edit M/put; apply source --to M/app; history; show M/put --at now; diff M/put
    undo M/put --dry-run; revert M/app --to 1.1 --dry-run; changes; history forget M/put; conflicts
    conflicts list; conflicts show --all; conflicts diff --all; conflicts apply --all
    conflicts drop --all; backup image; restore image --db restored.db; check restored.db
    repo init r; repo backup r; repo list r; repo ls r latest; repo restore r latest --to out
    put M/other; repo backup r; repo diff r; repo verify r; repo metrics r; repo export r stream
    repo init copy; repo import copy stream; repo forget copy latest; repo prune r --keep-last 1
    dump tar; load tar --into M/app --merge; export pmxcfs pmx.db --reset-modes
    import pmxcfs pmx.db --db new.db; service status; service recover; lock name -- true
    watch --since 1.1 --count 2; log --append text; log; node set key value; node get
    node unset key; metrics; trace; top --count 2 --interval 0.1; wear --duration 1s
    bench write M --max-bytes 64K --size 4K; bench sizes M --sizes 1K --edits 2 --pattern isolated
    bench stream bench --max-bytes 1M; probe-sync . --seconds 1; version; restart; stop'''
# These need a cluster or a service, and have their JSON tested there; or they print a file.
NOT_WALKED = re.compile(r'cluster (?!status|upgrade)|conflicts forget|service (?!status|recover)'
                        r'|completion|repo cat')


@test(tier='full', timeout=240)
def json_is_json_in_every_command(t):
    d = t.daemon()
    (t.dir / 'source').mkdir()
    (t.dir / 'source/file').write_text('text\n')
    page = (Path(__file__).parents[3] / 'docs/man/coterie.1.in').read_text().replace('\\-', '-')
    promised = {name for names in re.findall(r'(?m)^\.It Ic (.*)', page.split('.Sh JSON')[1])
                for name in names.split(' , ')}
    commands, walked = tables(t), set()
    env = {**os.environ, 'VISUAL': 'echo edited >', 'COTERIE_SERVICES_DIR': str(t.dir / 'none')}
    for line in re.split(r'; |\n +', JSON_WALK):
        name = max((c for c in commands if f'{line} '.startswith(c + ' ')), key=len)
        argv = [re.sub(r'^M\b', str(d.mnt), word) for word in line.split()]
        d.expect_alive = name != 'stop'
        done = subprocess.run([BIN / 'coterie', '--run-dir', d.run_dir, '--json', *argv], env=env,
                              cwd=t.dir, input='text\n', capture_output=True, text=True)
        walked.add(name)
        if name in ('show', 'diff'):
            eq((done.returncode, done.stdout, 'no JSON' in done.stderr), (2, '', True))
            continue
        assert done.returncode == 0 or name == 'doctor', done
        rest = done.stdout.strip()
        assert rest or name not in promised or '--append' in line, done
        while rest:
            value, end = json.JSONDecoder().raw_decode(rest)
            assert isinstance(value, (dict, list)), done
            rest = rest[end:].strip()
    groups = {name.rpartition(' ')[0] for name in commands}
    eq([c for c in commands.keys() - walked - groups if not NOT_WALKED.match(c)], [])


@test
def a_trace_is_json_too(t):
    d = t.daemon()
    events = json.loads(d.coterie('trace', '--json').stdout)['events']
    text = ''.join('%d.%09d %s\n' % (*divmod(e['monotonic_ns'], 10**9), e['event']) for e in events)
    eq((len(events) > 0, d.coterie('trace').stdout[:len(text)]), (True, text))
    (d.run_dir / 'trace.txt').write_bytes(b'signal 11 \xff\n1.000000002 last\n')
    eq(json.loads(d.coterie('trace', '--crash', '--json').stdout),
       {'report': ['signal 11 \ufffd'], 'events': [{'monotonic_ns': 1000000002, 'event': 'last'}]})
