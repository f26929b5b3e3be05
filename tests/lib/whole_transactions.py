"""Readers that look for half a transaction, while `coterie apply` publishes version after version.

Each probe finds out from one path which version the tree has. A reader that uses probes in turn
must never get a lower number than before."""
import contextlib
import errno
import itertools
import multiprocessing
import os
import shutil
import signal
import time
from pathlib import Path

from daemon import wait_until
from harness import at_least, eq

FILLERS = 8  # names that are invalidated between the first and the last
PLACES = ('a', 'z', 'sub/a')
PROCESSES = multiprocessing.get_context('fork')


def build(source, version):
    shutil.rmtree(source, ignore_errors=True)
    (source / 'sub').mkdir(parents=True)
    for i in range(FILLERS):
        (source / f'm{i}').write_text(str(version))
    for place in PLACES:
        (source / f'{place}.replaced').write_text(str(version))
        (source / f'{place}.link').symlink_to(str(version))
        (source / f'{place}.renamed.{version}').write_text('the same')
        (source / f'{place}.dir.{version}').mkdir()
        (source / f'{place}.dir.{version}/file').touch()
        (source / f'{place}.updated').write_text('the same')
        os.setxattr(source / f'{place}.updated', 'user.version', b'%d' % version)
        os.utime(source / f'{place}.updated', (0, version))


# A probe gets the highest version seen so far. It returns what it can tell of the present one, as
# the least and the greatest that are possible.
def exactly(version):
    return int(version), int(version)


def replaced(path, _):
    return exactly(Path(f'{path}.replaced').read_text())


def link(path, _):
    return exactly(os.readlink(f'{path}.link'))


def updated(path, _):
    return exactly(os.stat(f'{path}.updated').st_mtime)


def xattr(path, _):
    return exactly(os.getxattr(f'{path}.updated', 'user.version'))


def group(path, _):
    return exactly(os.stat(path.parent).st_gid)


def listed(path, _):
    prefix = f'{path.name}.renamed.'
    found = [int(n[len(prefix):]) for n in os.listdir(path.parent) if n.startswith(prefix)]
    return min(found, default=0), max(found, default=float('inf'))


def by_name(template):
    """The name of one version is deleted, and that of the next one created."""
    def probe(path, seen):
        for version in (seen - 1, seen + 1, seen):
            with contextlib.suppress(FileNotFoundError):
                os.stat(template.format(path, version))
                return exactly(version)
        return seen + 1, float('inf')  # it is gone; if it is still to come, the next probe tells
    return probe


PROBES = {'replaced': replaced, 'link': link, 'updated': updated, 'xattr': xattr, 'listed': listed,
          'renamed': by_name('{}.renamed.{}'), 'directory': by_name('{}.dir.{}/file'),
          'group': group}
# With `group`, each version also gives every path another group, which is a case of its own.
USUAL = [kind for kind in PROBES if kind != 'group']


def read(tree, steps, versions, stop):
    seen, last = 0, None
    for kind, place in itertools.cycle(steps):
        least, greatest = PROBES[kind](tree / place, seen)
        assert greatest >= seen, f'{kind} of {place} has {greatest} after {last} had {seen}'
        if least > seen:
            seen, last = least, f'{kind} of {place}'
            versions.value += 1
        if stop.value:
            return


def write(tree, rounds, stop):
    """Keeps the locks of both directories busy, and changes nothing that `apply` would notice."""
    while not stop.value:
        try:
            os.rmdir(tree / 'sub')
        except OSError as e:
            eq(e.errno, errno.ENOTEMPTY, 'error of rmdir')
        rounds.value += 1


class Crowd(contextlib.ExitStack):
    """Processes that run until the end of the block. Each must make progress, and must not fail."""

    def __init__(self):
        super().__init__()
        self.stop = PROCESSES.RawValue('b')
        self.members = []

    def start(self, target, *args):
        progress = PROCESSES.RawValue('Q')
        process = PROCESSES.Process(target=target, args=(*args, progress, self.stop))
        process.start()
        self.callback(process.join)
        self.callback(process.kill)
        self.members.append((process, progress))
        return process

    def finish(self):
        wait_until(lambda: all(progress.value or not process.is_alive()
                               for process, progress in self.members), 60, 'progress')
        self.stop.value = True
        for process, progress in self.members:
            process.join(60)
            eq(process.exitcode, 0, 'exit status of a reader or writer')
            at_least(progress.value, 1, 'its progress')


def check(apply, source, tree, kinds, rounds, writers=0, stopping=False):
    """`apply(source, *options)` publishes to the directory that the readers see as `tree`."""
    def publish(version):
        build(source, version)
        owner = ('--owner', f'0:{version}') if 'group' in kinds else ()
        apply(source, '--delete', '--times', *owner)

    publish(0)
    steps = list(itertools.product(kinds, PLACES))
    with Crowd() as crowd:
        readers = [crowd.start(read, tree, order) for order in (steps, steps[::-1])]
        for _ in range(writers):
            crowd.start(write, tree)
        for version in range(1, rounds + 1):
            if stopping:
                os.kill(readers[0].pid, signal.SIGSTOP)
            publish(version)
            if stopping:
                os.kill(readers[0].pid, signal.SIGCONT)
                time.sleep(0.002)
        crowd.finish()
