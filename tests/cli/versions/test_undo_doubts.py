"""`undo --yes` takes back one clear change, and refuses where it would have to guess."""
import shlex
import subprocess

from clocked import Clocked
from daemon import BIN
from harness import eq, group_options, test
from logins import LOGIN
from undo_dialog import files, jobs, undo

group_options(__name__, labels=['asan-nightly'])


def undo_line(d):
    return f'{BIN}/coterie --run-dir {d.run_dir} undo . --yes'


def script(d, text):
    """Runs a job of its own, which ends with `undo --yes`."""
    return subprocess.run(['bash', '-ec', f'{text}; {undo_line(d)}'], cwd=d.mnt, text=True,
                          stdin=subprocess.DEVNULL, capture_output=True, start_new_session=True)


def is_refused(d, done, words, left):
    eq((done.returncode, words in done.stderr, files(d.mnt)), (1, True, left), done)


def go_on(d, done):
    words = shlex.split(done.stderr.split('to go on anyway: coterie ')[1])
    subprocess.run([BIN / 'coterie', *words], cwd=d.mnt, check=True, capture_output=True)


@test
def a_script_does_not_erase_a_colleagues_edit(t):
    for n, (login, name) in enumerate(((LOGIN, 'users'), (LOGIN, 'conf'), (':', 'users'))):
        d = t.daemon(f'd{n}')
        jobs(d.mnt, 'echo good >conf; echo alice >users')
        done = script(d, f'sed -i s/good/bad/ conf; setsid -w sh -c "{login}; echo bob >>{name}"')
        left = {'conf': ['bad'], 'users': ['alice']}
        is_refused(d, done, "somebody else's", left | {name: left[name] + ['bob']})
        go_on(d, done)
        eq(files(d.mnt), left)


@test
def the_next_step_of_a_pipeline_does_not_either(t):
    clock = Clocked(t)
    d = clock.start()
    jobs(d.mnt, 'echo bad >conf')
    clock.set(1000)
    jobs(d.mnt, f'{LOGIN}; echo bob >users')
    is_refused(d, script(d, ':'), "somebody else's", {'conf': ['bad'], 'users': ['bob']})
    status, said = undo(d, d.mnt, 'n', options=['--yes'])
    eq((status, "somebody else's" in said, len(files(d.mnt))), (1, True, 2), said)
    eq(undo(d, d.mnt, 'y', options=['--yes'])[0], 0)
    eq(files(d.mnt), {'conf': ['bad']})


def stepwise(d):
    """A job that writes the file of each name that it is given."""
    return subprocess.Popen(['sh', '-c', 'while read x; do cp /etc/hostname $x; echo; done'],
                            cwd=d.mnt, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True,
                            start_new_session=True)


def take_steps(clock, job, times):
    for at in times:
        clock.set(at)
        print(f'f{at}', file=job.stdin, flush=True)
        job.stdout.readline()


@test
def the_steps_of_a_job_are_not_undone_on_a_guess(t):
    clock = Clocked(t)
    d = clock.start()
    for times, words in (((0, 5, 10), 'several steps'), (range(100, 140, 2), 'several steps'),
                         ((200, 240), 'only a part')):
        with stepwise(d) as job:
            take_steps(clock, job, times)
        before = files(d.mnt)
        is_refused(d, script(d, ':'), words, before)
    with stepwise(d) as service:
        take_steps(clock, service, (300, 301))
        before = files(d.mnt)
        is_refused(d, script(d, ':'), 'several steps', before)


@test
def half_of_a_loop_is_not_undone(t):
    d = t.daemon()
    jobs(d.mnt, 'echo 1 | tee a b', 'sed -i s/1/2/ a', 'sed -i s/1/2/ b')
    is_refused(d, script(d, ':'), 'only a part', {'a': ['2'], 'b': ['2']})


@test
def one_clear_change_needs_no_other_option(t):
    clock = Clocked(t)
    d = clock.start()
    jobs(d.mnt, 'echo 1 | tee a b')
    before = files(d.mnt)
    for n, text in enumerate(('sed -i s/1/2/ a b', 'setsid -w sh -c "rm a; sed -i s/1/2/ b"',
                              f'setsid -w sh -c "{LOGIN}; rm a"', 'mkdir new; setsid -w rm a'), 1):
        clock.set(100 * n)
        done = script(d, text)
        eq((done.returncode, files(d.mnt)), (0, before), done)


@test
def a_hook_can_undo_one_change_after_another(t):
    clock = Clocked(t)
    d = clock.start()
    jobs(d.mnt, f'{LOGIN}; echo 1 | tee a b c d')
    before = files(d.mnt)
    for n, text in enumerate(('rm a', 'echo 2 >b', 'touch new', 'mv c e', 'chmod 600 d'), 1):
        clock.set(100 * n)
        jobs(d.mnt, f'{LOGIN}; {text}')
        d.coterie('undo', d.mnt, '--yes')
        eq(files(d.mnt), before)
