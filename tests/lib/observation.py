"""Looks at a daemon's tree and history for the shared checks, without changing either."""
import contextlib
import dataclasses
import functools
import glob
import hashlib
import io
import json
import os
import stat
import subprocess
import tarfile
from pathlib import Path

from daemon import Control, process_state
from registry import volume

FACTOR = float(os.environ.get('COTERIE_TIMEOUT_FACTOR', '1'))
INODES_MAX, TREE_BYTES_MAX, FILE_BYTES_MAX = 1000, 16 << 20, 2 << 20  # a larger tree is not read
DATABASE_ID = slice(12, 28)  # in the header of the log; see docs/internals/format.md

# What a path can have, besides the fingerprint of a content.
ABSENT, OTHER = 'no file', 'no regular file'

# The only answers of `coterie history` that excuse a daemon from the checks.
NO_HISTORY = ('history is off', 'the history begins with the next change',
              'the history cannot be read')


class Unavailable(Exception):
    """The daemon is in a known state in which it cannot be checked."""


class NoDaemon(Unavailable):
    def __init__(self):
        super().__init__('no daemon runs')


class Unanswered(Exception):
    """It should have answered."""


def versions_max():
    """Of a longer history, only the end is compared."""
    return volume(200, 1000)


def position(text):
    epoch, sequence = text.split('.')
    return int(epoch), int(sequence)


def position_text(at):
    return '%d.%d' % at


def position_of(status):
    return status['epoch'], status['sequence']


def is_profile(status):
    return status['config_file'].endswith('/pmxcfs.conf')


def fingerprint(content):
    if len(content) <= 40:
        return repr(content)
    return f'{len(content)} bytes with SHA-256 {hashlib.sha256(content).hexdigest()[:16]}'


def read_file(path, size=-1):
    """Leaves its access time alone, because some tests count the bytes that reach the disk."""
    with open(os.open(path, os.O_RDONLY | os.O_NOATIME), 'rb') as file:
        return file.read(size)


def has_writer(directory):
    """Whether a process has a file there open for writing. The mount gets no call."""
    for link in glob.glob('/proc/[0-9]*/fd/*'):
        with contextlib.suppress(OSError):  # it has been closed
            if (os.readlink(link).startswith(directory + '/')
                    and os.lstat(link).st_mode & stat.S_IWUSR):
                return True
    return False


def run(argv, patience):
    process = subprocess.Popen(argv, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                               stderr=subprocess.PIPE)
    try:
        output, errors = process.communicate(timeout=patience)
    except subprocess.TimeoutExpired:
        process.kill()  # and no wait: it may be inside a call to the mount
        raise Unanswered('a command does not end: ' + ' '.join(map(str, argv[-4:]))) from None
    return subprocess.CompletedProcess(argv, process.returncode, output,
                                       errors.decode(errors='replace').strip())


class Probe:
    """The daemon that runs on a node now. `patience` limits each request, in seconds."""

    def __init__(self, node, patience):
        self.node, self.patience = node, patience
        try:
            self.pid = int(self.path(node.run_dir, 'coteried.pid').read_text())
        except (OSError, ValueError):
            raise NoDaemon() from None
        state = process_state(self.pid, node.root + '/proc')
        if state in ('T', 't'):
            raise Unavailable('the daemon is frozen')
        if state is None:
            raise NoDaemon()
        self.status = self.ask('status')

    def path(self, path, *names):
        return Path(self.node.root + path, *names)

    def ask(self, *words):
        try:
            return json.loads(Control(self.path(self.node.run_dir)).ask(*words,
                                                                        timeout=self.patience))
        except (FileNotFoundError, ConnectionError):
            raise NoDaemon() from None
        except (OSError, AssertionError) as error:
            raise Unanswered(f'{words[0]}: {error}') from None

    def coterie(self, *words):
        return run([*self.node.enter, self.node.program, '--run-dir', self.node.run_dir,
                    '--timeout', '%.0fs' % (self.patience + 1), *words], self.patience)

    @functools.cached_property
    def settings(self):
        return {setting['name']: setting for setting in self.ask('get')}

    @functools.cached_property
    def environment(self):
        try:
            text = self.path('/proc', str(self.pid), 'environ').read_text(errors='replace')
        except OSError:
            raise NoDaemon() from None
        return dict(word.partition('=')[::2] for word in text.split('\0'))

    @property
    def failpoints(self):
        return self.environment.get('COTERIE_FAILPOINTS', '')

    def database_id(self):
        """A restore and a healing make a new database, which has a new history."""
        try:
            header = read_file(self.path(self.status['database'] + '-oplog'), DATABASE_ID.stop)
        except OSError:
            raise Unavailable('the log of the database cannot be read') from None
        return header[DATABASE_ID]

    def log(self):
        with contextlib.suppress(OSError):
            return self.path(self.node.log).read_text(errors='replace')
        return ''

    def show(self, path, at):
        """What `coterie show` says that the path had, or None if it refuses."""
        done = self.coterie('show', self.status['mountpoint'] + path, '--no-follow',
                            '--at', position_text(at))
        if done.returncode == 0:
            return fingerprint(done.stdout)
        if done.returncode < 0:
            raise Unanswered(f'coterie show dies of signal {-done.returncode}')
        return ABSENT if done.stderr.endswith('did not exist at that time') else None

    def history(self, since=None):
        """The result of `coterie history --json`, and `since` if the listing begins there."""
        words = ['history', self.status['mountpoint'], '--json']
        if since:
            done = self.coterie(*words, '--since', position_text(since))
            if done.returncode == 0:  # otherwise the tree has never had that position
                return json.loads(done.stdout), since
        done = self.coterie(*words)
        if done.returncode == 0:
            return json.loads(done.stdout), None
        for reason in NO_HISTORY:
            if reason in done.stderr:
                raise Unavailable(reason)
        raise Unanswered(done.stderr)

    def tree(self):
        """Content and time of each path, from `coterie dump`, which does not use the history.
        None if the tree is large, read-only, or being written."""
        usage = self.status['usage']
        if usage['inodes'] > INODES_MAX or usage['bytes'] > TREE_BYTES_MAX:
            return None
        if not self.status['writable'] or self.may_gather() or self.has_moved():
            return None
        done = self.coterie('dump')
        if done.returncode != 0 or self.has_moved():
            return None
        tree = {}
        with tarfile.open(fileobj=io.BytesIO(done.stdout)) as archive:
            for member in archive:
                content = OTHER
                if member.isreg() and member.size <= FILE_BYTES_MAX:
                    content = fingerprint(archive.extractfile(member).read())
                path = os.path.normpath('/' + member.name)
                tree[path] = File(content, member.pax_headers.get('mtime', member.mtime))
        return tree

    def may_gather(self):
        """Whether the daemon may hold back writes, which a dump would commit. Nothing tells whether
        it has files under temporary names. The profile always allows those, but its tests rename
        them at once."""
        if self.settings['temp_names']['value'] and not is_profile(self.status):
            return True
        return self.status['requests'] > 0 or has_writer(self.status['mountpoint'])

    def has_moved(self):
        return position_of(self.ask('status')) != position_of(self.status)


@dataclasses.dataclass(frozen=True)
class File:
    content: str
    mtime: object = None


@dataclasses.dataclass(frozen=True, order=True)
class Fact:
    """What a path had at a position."""
    at: tuple
    path: str
    content: str


@dataclasses.dataclass
class Observation:
    status: dict
    history: dict
    since: tuple | None  # the history was listed only from here on
    tree: dict | None
    limits: dict  # the settings that can cut off the beginning of the history

    @property
    def at(self):
        return position_of(self.status)

    def shorten(self):
        """Keeps only the newest versions, so that the next listing need not have the others."""
        versions = self.history['versions']
        if len(versions) > versions_max():
            del versions[:-versions_max()]
            self.since = min(position(version['before']) for version in versions)


def observe(probe, since=None):
    """Lists the history from `since` on, or as much of it as is cheap."""
    epoch, sequence = position_of(probe.status)
    if not since and sequence > 2 * versions_max():
        since = epoch, sequence - versions_max()
    limits = {name: probe.settings[name]['changed']
              for name in ('history', 'history_age_max', 'history_bytes_max')}
    history, since = probe.history(since)
    return Observation(probe.status, history, since, probe.tree(), limits)
