"""A node reports a change as done only when its kernel has all the new owners, unless the others
would stop waiting for it."""
import contextlib
import os

from harness import eq, test
from syscalls import as_user
from upgrades import daemon_log

PRELOAD = 'libslowstat.so'
# The herald's calls would refresh some of the files by chance.
OPTIONS = ['--ack-timeout=60s', '--notify=no']
ALL = (1, 2, 3)
OWNER = 1234


def make_files(c, directory, count):
    (c.mnt(1) / directory).mkdir()
    paths = [f'{directory}/{number}' for number in range(count)]
    for path in paths:
        (c.mnt(1) / path).touch()
    return paths


def make_deployed_files(c, directory, count):
    """Node 1 has the same files below /run."""
    paths, run = make_files(c, directory, count), c.mnt(1).parent / 'run'
    (run / directory).mkdir()
    for path in paths:
        (run / path).touch()
    return paths


@contextlib.contextmanager
def given_away(c, paths):
    """The body gives the files to OWNER, who then changes their times on node 2."""
    def count_refusals():
        refusals = 0
        for fd in descriptors:
            try:
                os.utime(fd, (1, 1))
            except PermissionError:
                refusals += 1
        return refusals

    with contextlib.ExitStack() as files:
        descriptors = [files.enter_context(open(c.mnt(2) / path)).fileno()
                       for path in reversed(paths)]
        yield
        eq(as_user(OWNER, count_refusals), 0, 'calls that met the former owner')


@test
def after_a_transaction(c):
    with given_away(c, make_deployed_files(c, 'site', 200)):
        c.coterie(1, 'apply', '/run/site', '--to', '/mnt/site', '--owner', f'{OWNER}:0')


@test
def after_catching_up_by_difference(c):
    """Most files that the kernel knows keep their owner."""
    for path in make_files(c, 'kept', 600):
        (c.mnt(2) / path).stat()
    paths = make_files(c, 'given', 10)
    with given_away(c, paths):
        c.script('partition', '1,3', '2')
        c.wait_primary((1, 3), 60, synced=2)
        for path in paths:
            os.chown(c.mnt(1) / path, OWNER, -1)
        for node in 1, 3:
            c.coterie(node, 'sync', '--checkpoint')
            c.coterie(node, 'restart')
            c.wait_primary((1, 3), 60, synced=2)
        c.script('heal')
        c.wait_primary(ALL, 60, synced=3)
    assert 'by difference' in daemon_log(c, 2)


@test
def the_wait_gets_no_node_expelled(c):
    """Refreshing these takes longer than the others wait."""
    def expulsions():
        return sum(daemon_log(c, node).count('expel') for node in ALL)

    for path in make_deployed_files(c, 'large', 600):
        (c.mnt(2) / path).stat()
    for node in ALL:
        c.coterie(node, 'set', 'ack_timeout=10s')
    before = expulsions()
    c.coterie(1, '--timeout', 60, 'apply', '/run/large', '--to', '/mnt/large', '--owner', OWNER)
    eq(expulsions(), before, 'lines about an expulsion')
