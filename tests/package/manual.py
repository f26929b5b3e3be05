"""The procedures of docs/guide, read from its pages, and which test runs each."""
import re
from pathlib import Path

GUIDE = Path(__file__).resolve().parents[2] / 'docs/guide'
PAGES = ('install.md', 'cluster.md', 'upgrade.md', 'settings.md', 'recover.md', 'conflicts.md')
RESTORING = '## Restore a database\n'  # of backup.md; cli.documents runs what comes before it
BLOCK = re.compile(r'^ *```(\w*)\n(.*?)^ *```$', re.M | re.S)
NOT_COMMANDS = {'text', 'ini', 'console'}  # cli.guides.tutorial runs the last
DEVICE = {'Add a quorum device': 2, 'Remove the quorum device': 1}  # package.device runs them
CLAIMS = {}  # heading: how many blocks of commands the tests expect there


class Section:
    """The text below one heading. A test takes its commands from here, in their order."""

    def __init__(self, heading, text):
        self.heading, self.text = heading, text
        self.blocks = [[line.strip() for line in body.splitlines() if line.strip()]
                       for language, body in BLOCK.findall(text) if language not in NOT_COMMANDS]
        self.left = set(range(len(self.blocks)))

    def is_procedure(self):
        return bool(self.blocks or re.search(r'^\d+\. ', self.text, re.M))

    def run(self, number, *hosts, status=0, **values):
        """Runs a block, counted from 1, line by line on each host, and returns what it printed.

        `status` is the exit status of its last line. `values` replace its words in capitals.
        """
        self.left.discard(number - 1)
        lines, said = self.blocks[number - 1], ''
        for index, line in enumerate(lines, 1):
            for host in hosts[:1] if line.endswith('# on one node') else hosts:
                said += host.run(fill(line, values), status if index == len(lines) else 0)
        return said

    def run_quoted(self, host, command, status=0, **values):
        """Runs a command that the prose shows in backquotes."""
        assert '`%s`' % command in ' '.join(self.text.split()), (self.heading, command)
        return host.run(fill(command, values), status)

    def listing(self):
        return next(body for language, body in BLOCK.findall(self.text) if language == 'text')


def fill(command, values):
    return re.sub(r'\b([A-Z]+)\b(\.\.\.)?', lambda m: values.get(m[1], m[0]), command)


def read():
    restoring = RESTORING + (GUIDE / 'backup.md').read_text().split(RESTORING)[1]
    return '\n'.join([*((GUIDE / page).read_text() for page in PAGES), restoring])


def sections(text=None):
    parts = re.split(r'^#+ (.*)\n', read() if text is None else text, flags=re.M)
    found = {heading: Section(heading, body) for heading, body in zip(parts[1::2], parts[2::2])}
    assert len(found) == len(parts) // 2, 'two sections have the same heading'
    return found


def follows(*claims):
    """Declares pairs of a heading and its number of blocks. The test receives these sections."""
    def decorate(test):
        test.headings = [heading for heading, _ in claims]
        CLAIMS.update(claims)
        return test
    return decorate


def disagreements(text=None):
    """Procedures that no test runs, and tests whose procedure has changed its shape."""
    found = sections(text)
    problems = ['no test runs "%s"' % heading for heading, section in found.items()
                if section.is_procedure() and heading not in CLAIMS]
    for heading, blocks in CLAIMS.items():
        if heading not in found:
            problems.append('there is no section "%s"' % heading)
        elif len(found[heading].blocks) != blocks:
            problems.append('"%s" has %d blocks of commands, and its test runs %d'
                            % (heading, len(found[heading].blocks), blocks))
    return problems
