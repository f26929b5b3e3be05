"""Runs the `console` blocks of the documents on the tutorial's cluster, and compares their output.

`root@nodeN:~# COMMAND` runs on that node, and `$ sudo COMMAND` in the checkout. The lines up to the
next prompt are what it prints on a terminal of 80 columns, and the answer to a question such as
`[y/N] y` is typed there. A line `[...]` stands for output that is left out. With
COTERIE_WRITE_GOLDEN=1, the pages get the output of this run instead.
"""
import os
import re
import subprocess
import tempfile
import time
from pathlib import Path

from terminals import run_on_terminal

ROOT = Path(__file__).resolve().parents[3]
BLOCK = re.compile(r'(?<=^```console\n).*?(?=^```$)', re.M | re.S)
PROMPT = re.compile(r'^(root@node(\d):~# |\$ sudo )(.*)\n', re.M)
QUESTION = r'\[\w+(?:/\w+)+\] '
OMISSION = '[...]\n'
POSITION = re.compile(r'^\d+\.\d+(?=  )', re.M)
# These report a state that takes time to settle, so they are repeated until they match.
REPORTS = re.compile(r'coterie (status|doctor|members|conflicts|service status)( \|.*)?$')
# These findings of doctor describe the host, whose clock and kernel the nodes share.
HOST_FINDINGS = re.compile(r'^(ok|advice|unknown) +(clock|kernel|memory) .*\n( .*\n)*', re.M)
# The history has such a line for each day, and midnight may pass during a run.
DAY = re.compile(r'^\d{4}-\d\d-\d\d +(UTC|[+-]\d{4})$', re.M)
SIZE = r'[\d.]+ (?:[KMG]i)?B'
# What differs from run to run. Columns are one space apart by then.
VARIABLE = [re.compile(pattern, re.M) for pattern in (
    r'(\d{4}-\d\d-\d\d[ T])?\d\d:\d\d:\d\d( UTC| [+-]\d{4})?',
    r'\b(\d+-\d+-)?[0-9a-f]{8,}\b',  # ids and digests
    r'(?<![\d.])\d+\.\d+(?!\.?\d)',  # positions, rings and measurements, but no versions
    *(rf'(?<={label})\d+' for label in ('pid ', 'epoch ', 'sequence ', 'committed: ', 'on disk: ',
                                        '/dev/loop', 'has MTU ', '^operations ')),
    r'\d+(?= synced \d)|(?<= synced )\d+',  # PID and CONFIRMED of members
    r'\d+ barriers?|\d+ checkpoints?',
    *(rf'(?<={label} ){SIZE}' for label in ('log', 'content', 'database', 'added')))]


def comparable(output):
    text = re.sub(' +', ' ', DAY.sub('', HOST_FINDINGS.sub('', output)))
    for pattern in VARIABLE:
        text = pattern.sub('0', text)
    return text.split()


def shows(shown, output):
    parts = (re.escape(' '.join(comparable(part))) for part in shown.split(OMISSION))
    return bool(re.fullmatch('.*'.join(parts), ' '.join(comparable(output))))


def on_terminal(argv, answers=()):
    """Errors go to a file, since a terminal would also get the progress of a slow command."""
    left = iter(answers)
    streams = {} if answers else {'stdin': subprocess.DEVNULL}
    with tempfile.TemporaryFile() as errors:
        _, output = run_on_terminal(argv, columns=80, rows=50, question=QUESTION.encode(),
                                    answer=lambda: next(left, '') + '\n', cwd=ROOT,
                                    env={**os.environ, 'TERM': 'dumb'}, stderr=errors, **streams)
        errors.seek(0)
        output += errors.read().decode()
    return re.sub(r'\x1b\[[\d;]*m| *\r', '', output)


def pages_with_blocks(root=ROOT):
    pages = [*root.glob('*.md'), *root.glob('docs/**/*.md')]
    return {str(page.relative_to(root)) for page in pages
            if re.search(r'^ *```console', page.read_text(), re.M)}


class Page:
    def __init__(self, path, write=False, patience=180):
        self.path, self.write = path, write
        self.patience = 10 if write else patience
        self.positions = {}  # as the page's history shows them: as they are in this run

    def run(self):
        text = self.path.read_text()
        current, count = BLOCK.subn(self.run_block, text)
        assert count == text.count('```console'), f'{self.path}: a console block is indented'
        if self.write:
            self.path.write_text(current)

    def run_block(self, block):
        before, *parts = PROMPT.split(block[0])
        assert parts and not before, f'{self.path}: a console block begins without a prompt'
        return ''.join(self.run_command(*parts[at:at + 4]) for at in range(0, len(parts), 4))

    def run_command(self, prompt, node, command, shown):
        """Returns the command and its output as they are now."""
        command = re.sub(r'(?<= )\d+\.\d+(?!\S)', lambda m: self.positions[m[0]], command)
        argv = ['tools/tutorial.sh', 'shell', node, command] if node else command.split()
        assert argv[0] == 'tools/tutorial.sh', f'{self.path}: `{command}` would run on the host'
        deadline = time.monotonic() + (self.patience if REPORTS.match(command) else 0)
        answers = re.findall(QUESTION + r'(\w+)$', shown, re.M)
        while not shows(shown, output := on_terminal(argv, answers)):
            if time.monotonic() >= deadline:
                assert self.write, (f'{self.path} is stale; COTERIE_WRITE_GOLDEN=1 rewrites it. '
                                    f'For `{command}` it shows\n{shown}instead of\n{output}')
                break
            time.sleep(0.5)
        self.positions.update(zip(POSITION.findall(shown), POSITION.findall(output)))
        if OMISSION in shown and shows(shown, output):
            output = shown
        return f'{prompt}{command}\n{output}'
