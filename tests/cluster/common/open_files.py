"""Processes and helpers for the tests of files that stay open: redirections and mappings."""
import subprocess
import sys
from pathlib import Path

from watching import enter

# Runs one line of Python per line of input, and answers with its value or its error.
INTERPRETER = """
import errno, faulthandler, fcntl, mmap, os, sqlite3, sys
faulthandler.enable()
for line in sys.stdin:
    try:
        try:
            code = compile(line, 'line', 'eval')
        except SyntaxError:
            code = compile(line, 'line', 'exec')
        answer = eval(code)
    except OSError as e:
        answer = errno.errorcode[e.errno]
    except sqlite3.Error as e:
        answer = 'sqlite: %s' % e
    print(repr(answer) if isinstance(answer, bytes) else answer, flush=True)
"""


class Process:
    """A process on a node that talks through its standard input and output."""

    def __init__(self, c, node, *argv):
        self.process = subprocess.Popen([*enter(c, node), *argv], stdin=subprocess.PIPE,
                                        stdout=subprocess.PIPE, text=True, bufsize=1)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.process.stdin.close()
        self.process.stdout.close()
        self.process.wait()

    def say(self, line=''):
        self.process.stdin.write(line + '\n')

    def hear(self):
        return self.process.stdout.readline().strip()

    def pid(self):
        """Of the program behind nsenter, as seen from here."""
        outer = self.process.pid
        return int(Path(f'/proc/{outer}/task/{outer}/children').read_text())


class Python(Process):
    def __init__(self, c, node):
        super().__init__(c, node, sys.executable, '-c', INTERPRETER)

    def __call__(self, line):
        """The value as text, an errno's name, or 'sqlite: MESSAGE'."""
        self.say(line)
        return self.hear()

    def do(self, *lines):
        for line in lines:
            answer = self(line + '; pass')
            assert answer == 'None', f'{line}: {answer}'


def log_of(c, node):
    return (c.mnt(node).parent / 'run/coterie/coteried.log').read_text()


def counter(c, node, name):
    return c.status(node)['counters'][name]
