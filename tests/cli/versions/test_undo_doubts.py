"""`undo --yes` takes back a script's own change or a named one, and refuses to guess."""
import json
import os
import subprocess

from daemon import BIN
from harness import eq, group_options, test
from history_queries import now
from logins import LOGIN
from terminals import Terminal
from undo_dialog import files, jobs

group_options(__name__, labels=['asan-nightly'])

UNDO = 'coterie undo . --yes'


def environment(d):
    return dict(os.environ, PATH=f'{BIN}:{os.environ["PATH"]}', COTERIE_RUN_DIR=str(d.run_dir))


def script(d, text):
    """Runs a job of its own."""
    return subprocess.run(['bash', '-c', text], cwd=d.mnt, env=environment(d), text=True,
                          stdin=subprocess.DEVNULL, capture_output=True, start_new_session=True)


def is_refused(d, done, words, left):
    eq((done.returncode, words in done.stderr, files(d.mnt)), (1, True, left), done)


def colleague(text):
    return f'setsid -w sh -c "{LOGIN}; {text}"'


@test
def a_script_without_a_change_undoes_nothing(t):
    d = t.daemon()
    source = t.dir / 'source'
    source.mkdir()
    for n, earlier in enumerate(('echo {} >conf', colleague('echo {} >conf'), None)):
        if earlier:
            jobs(d.mnt, earlier.format(n))
        else:  # the job that calls the script is another one too
            (d.mnt / 'conf').write_text(f'{n}\n')
        (source / 'conf').write_text(f'{n}\n')
        for step in (':', 'coterie apply /missing --to .', f'coterie apply {source} --to .',
                     'sed -i s/none/x/ conf', f'echo {n} >conf'):
            is_refused(d, script(d, f'{step}; {UNDO}'), 'nothing to undo', {'conf': [str(n)]})
    is_refused(d, script(d, f'{UNDO} --dry-run'), 'nothing to undo', {'conf': ['2']})


@test
def a_script_leaves_a_colleagues_edit_alone(t):
    d = t.daemon()
    jobs(d.mnt, 'echo good >conf; echo alice >users')
    done = script(d, f'sed -i s/good/bad/ conf; {colleague("echo bob >>users")}; {UNDO}')
    left = {'conf': ['good'], 'users': ['alice', 'bob']}
    eq((done.returncode, files(d.mnt)), (0, left), done)
    done = script(d, f'mkdir -p d/e; {colleague("echo 1 >d/e/theirs")}; echo 1 >d/own; {UNDO}')
    left['d/e/theirs'] = ['1']
    eq((done.returncode, files(d.mnt)), (0, left), done)
    done = script(d, f'sed -i s/good/bad/ conf; touch new; setsid -w sh -c "echo 1 >>conf"; {UNDO}')
    is_refused(d, done, 'has changed since', left | {'conf': ['bad', '1'], 'new': []})


@test
def a_job_is_undone_whole_or_not_at_all(t):
    d = t.daemon()
    jobs(d.mnt, 'echo 1 | tee a b')
    before = files(d.mnt)
    for text in (f'sed -i s/1/2/ a; rm b; {UNDO}', f'echo 2 | coterie put a; mv b c; {UNDO}',
                 f'timeout 900 rm a; coterie lock x -- rm b; timeout 900 {UNDO}; exit',
                 f'true | (rm a; rm b; {UNDO})'):
        done = script(d, text)
        eq((done.returncode, files(d.mnt)), (0, before), done)
    done = script(d, f'rm b; echo 2 >a; sleep 1.1; echo 3 >a; {UNDO}')
    is_refused(d, done, 'several separate changes', {'a': ['3']})
    jobs(d.mnt, 'echo 1 | tee a b')
    done = script(d, f'echo 2 >a; coterie history forget a; echo 2 >b; {UNDO}')
    is_refused(d, done, 'forgotten', {'a': ['2'], 'b': ['2']})


@test
def a_printed_position_names_that_change(t):
    d = t.daemon()
    source = t.dir / 'source'
    source.mkdir()
    (source / 'a').write_text('1\n')
    apply = f'coterie apply {source} --to .'
    eq(json.loads(script(d, f'{apply} --json --dry-run').stdout)['position'], None)
    eq(script(d, apply).stdout, f'create  /a\nChange ID: {now(d)}-only\n')
    eq(script(d, f'{apply}; echo 1 | coterie put b').stdout, '')
    for command in apply, 'echo 1 | coterie put a':
        said = json.loads(script(d, f'{command} --json').stdout)
        eq((said['changed'], said['position'], said['change_id']), (False, None, None))
    eq([script(d, f'{UNDO} --change "{word}"').returncode for word in ('', 'null')], [2, 2])
    put = 'echo 2 | coterie put {} --json | jq -r .position'.format
    first = script(d, f'{put("a")}; {put("b")}').stdout.split()[0]
    eq((script(d, f'{UNDO} --change {first}').returncode, files(d.mnt)),
       (0, {'a': ['1'], 'b': ['2']}))
    done = script(d, f'{put("a")}; {UNDO} --change $({put("c")})')
    eq((done.returncode, files(d.mnt)), (0, {'a': ['2'], 'b': ['2']}), done)


@test
def a_change_id_names_the_last_command_and_a_position_its_job(t):
    d = t.daemon()
    jobs(d.mnt, 'echo 1 | tee a b')
    for key, left in ('position', '1'), ('change_id', '2'):
        done = script(d, 'echo 2 | coterie put a; echo 2 | coterie put b --json')
        done = script(d, f'{UNDO} --change {json.loads(done.stdout)[key]}')
        eq((done.returncode, files(d.mnt)), (0, {'a': [left], 'b': ['1']}), done)


def typed(terminal, line):
    """Answers no. Returns the exit status, and all that was shown."""
    start = end = len(terminal.seen)
    terminal.type(line + '\n')
    while not (found := terminal.read_until(rb'<ready (\d+)>|\[y/N\]|, or n: ', end))[1]:
        end = found.end()
        terminal.type('n\n')
    return int(found[1]), terminal.seen[start:].decode()


@test(programs=['sudo'])
def a_person_is_asked_unless_the_change_is_their_own(t):
    d = t.daemon()
    jobs(d.mnt, 'echo 1 | tee a b')
    with Terminal(200) as terminal:
        shell = terminal.start(
            ['env', '--default-signal', 'PS1=<ready $?>', 'bash', '--norc', '--noediting', '-i'],
            controlling=True, cwd=d.mnt, env=environment(d) | {'TERM': 'dumb', 'HISTFILE': ''})
        terminal.read_until(rb'<ready 0>')
        for line in f'sed -i s/1/2/ a b; {UNDO}', f'sed -i s/1/2/ a b; sudo -E {BIN}/{UNDO}':
            status, said = typed(terminal, line)
            eq((status, files(d.mnt)), (0, {'a': ['1'], 'b': ['1']}), said)
        status, said = typed(terminal, f'echo 2 >a; {UNDO.replace(".", "a")}')
        eq((status, files(d.mnt)['a']), (0, ['1']), said)
        for line, words, asks in (
                (f"echo 2 >a; bash -c 'coterie apply /none || {UNDO}'", 'nothing to undo', False),
                (f'{colleague("echo 3 >a")}; {UNDO}', 'by somebody else', True),
                (f"sh -c 'echo 4 >a; echo 4 >b; sleep 1.1; echo 5 >b'; {UNDO}", 'a part', True)):
            status, said = typed(terminal, line)
            eq((status, words in said, '[y/N]' in said), (1, True, asks), said)
        said = typed(terminal, 'echo 6 | coterie put a')[1]
        assert f'\nChange ID: {now(d)}-only\r\n' in said, said
    shell.wait()
