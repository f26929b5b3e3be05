"""The shared checks of the history catch a `coterie` whose answers are falsified after a kill."""
import dataclasses
import os
import sys

from checked_apart import finds_only, report_of
from daemon import BIN
from harness import eq, test
from history_checks import VANISHED, WRONG_ANSWER

# If the file of the same name with ".lie" exists, its code changes `done` or `history`.
LIAR = '''#!{python} -S
import json, os, subprocess, sys
if not os.path.exists(sys.argv[0] + '.lie'):
    os.execv({real!r}, sys.argv)
done = subprocess.run([{real!r}, *sys.argv[1:]], capture_output=True)
history = json.loads(done.stdout) if 'history' in sys.argv else None
exec(open(sys.argv[0] + '.lie').read())
sys.stdout.buffer.write(json.dumps(history).encode() if history else done.stdout)
sys.stderr.buffer.write(done.stderr)
sys.exit(done.returncode)
'''


def after_a_kill(t, lie, name='d'):
    liar = t.dir / f'{name}-coterie'
    liar.write_text(LIAR.format(python=sys.executable, real=str(BIN / 'coterie')))
    liar.chmod(0o755)

    def scenario():
        d = t.daemon(name)
        node = dataclasses.replace(d.node(), program=str(liar))
        d.node = lambda: node
        for content in 'first', 'second', 'third':
            (d.mnt / 'file').write_text(content)
        d.kill()
        d.start()
        liar.with_suffix('.lie').write_text(lie)
    return report_of(scenario)


@test
def true_answers_and_refusals_pass(t):
    report = after_a_kill(t, '')
    eq(report.problems, [])
    assert '1 comparisons, 3 versions, 3 answers, 0 refusals' in report.summary, report
    report = after_a_kill(t, 'if "show" in sys.argv: done.returncode = 1', 'refuses')
    eq((report.problems, '0 answers, 3 refusals' in report.summary), ([], True))


@test
def a_wrong_answer_is_caught(t):
    lies = ('done.stdout = b"third"',
            'done.returncode, done.stderr = 1, b"did not exist at that time"')
    for number, lie in enumerate(lies):
        finds_only(after_a_kill(t, f'if "show" in sys.argv: {lie}', f'd{number}'), WRONG_ANSWER)


@test
def a_vanished_version_is_caught(t):
    lies = ('del history["versions"][1]', 'del history["versions"][-1]',
            'history.update(versions=[], begin={"position": history["position"]})')
    for number, lie in enumerate(lies):
        finds_only(after_a_kill(t, f'if history: {lie}', f'd{number}'), VANISHED)


@test
def a_recorded_loss_passes(t):
    lie = 'if history: history["pruned"].append(history["versions"].pop(0))'
    eq(after_a_kill(t, lie).problems, [])


@test
def a_check_that_cannot_run_fails_or_says_why(t):
    lie = 'if history: done.returncode, done.stderr = 1, b"%s"'
    finds_only(after_a_kill(t, lie % 'something new'), 'cannot be checked after the fault')
    report = after_a_kill(t, lie % 'history is off', 'off')
    eq((report.problems, 'history is off' in report.summary), ([], True))
    report = report_of(lambda: t.daemon('dead').kill())
    eq((report.problems, 'not checked: no daemon' in report.summary), ([], True))


@test
def recording_leaves_gathered_writes_alone(t):
    d = t.daemon(options=['--gather-time', '60s'])
    (d.mnt / 'file').write_text('closed')
    os.write(os.open(d.mnt / 'file', os.O_WRONLY), b'gathered')
    d.kill()
    d.start()
    eq((d.mnt / 'file').read_text(), 'closed')


@test
def a_save_that_a_failed_checkpoint_has_divided_is_one_after_the_replay(t):
    """The versions of its temporary file have not vanished then."""
    d = t.daemon(start=False)
    d.start(env=dict(os.environ, COTERIE_FAILPOINTS='store.home.commit=ENOSPC@1+'))
    (d.mnt / 'conf').write_text('old')
    (d.mnt / 'tmp').write_text('new')
    d.coterie('sync', '--checkpoint', check=False)
    (d.mnt / 'tmp').rename(d.mnt / 'conf')
    (d.mnt / 'later').write_text('later')
    d.sync()
    d.kill()
    d.start()
    eq((d.mnt / 'conf').read_text(), 'new')
