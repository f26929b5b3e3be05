"""Making changes as separate commands, and answering `coterie undo` on a terminal."""
import os
import subprocess

from daemon import BIN
from harness import eq
from terminals import Terminal

QUESTION = rb'\[y/N\] |, or n: '


def jobs(top, *scripts):
    """Each is a job of its own, like a command at a prompt."""
    top.mkdir(exist_ok=True)
    for script in scripts:
        subprocess.run(['bash', '-ec', script], cwd=top, check=True, start_new_session=True,
                       umask=0o022)


def undo(d, top, *answers, options=(), columns=200):
    """Expects one question per answer: a line, keys, or a function that returns one of those."""
    left = list(answers)

    def next_answer():
        assert left, terminal.seen.decode()
        answer = left.pop(0)
        answer = answer() if callable(answer) else answer
        return answer if isinstance(answer, bytes) else answer + '\n'

    with Terminal(columns) as terminal:
        process = terminal.start([BIN / 'coterie', '--run-dir', d.run_dir, 'undo', top, *options],
                                 controlling=True, env=dict(os.environ, TERM='dumb'))
        text = terminal.read_to_end(QUESTION, next_answer).replace('\r\n', '\n')
        process.wait()
    eq(left, [], text)
    return process.returncode, text


def files(top):
    return {str(p.relative_to(top)): p.read_text().split() for p in top.rglob('*') if p.is_file()}
