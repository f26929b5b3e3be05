"""Tells the shared checks (fault_checks.py) that a fault is about to happen.

The helpers that inject faults call before(), and the runners call begin() and finish() around each
test. Without begin(), as in a benchmark, nothing happens.

The checks run in a process that is forked before the test opens anything. A later fork would close
its copies of the test's files, which flushes gathered writes, and hangs on a frozen mount.
"""
import dataclasses
import multiprocessing
import os
import threading
import traceback


@dataclasses.dataclass(frozen=True)
class Node:
    """How to reach a place where a daemon may run."""
    name: str
    program: str  # coterie
    run_dir: str = '/run/coterie'
    log: str = '/run/coterie/coteried.log'
    root: str = ''  # its root directory, as the test sees it
    enter: tuple = ()  # runs a command in its namespaces


@dataclasses.dataclass
class Report:
    problems: list = dataclasses.field(default_factory=list)  # one line each
    summary: str = ''  # empty if the test had no fault


class Session:
    """The checks of one test."""

    def __init__(self, checks):
        self.owner, self.lock, self.sources = os.getpid(), threading.Lock(), []
        self.connection, theirs = multiprocessing.Pipe()
        child = os.fork()
        if child == 0:
            try:
                self.connection.close()
                if os.fork() == 0:  # so that a test which waits for all its children can end
                    serve(theirs, checks)
            finally:
                os._exit(0)
        theirs.close()
        os.waitpid(child, 0)

    def nodes(self):
        return [node for source in self.sources for node in source()]

    def call(self, method, *arguments):
        with self.lock:
            self.connection.send((method, arguments))
            result, error = self.connection.recv()
        if error:
            raise AssertionError('the shared checks have crashed\n' + error)
        return result


def serve(connection, checks):
    """Ends with an EOFError when the test closes the connection."""
    while True:
        method, arguments = connection.recv()
        try:
            connection.send((getattr(checks, method)(*arguments), None))
        except Exception:
            connection.send((None, traceback.format_exc()))


_session = None


def is_active():
    """Not in a process that the test has forked."""
    return _session is not None and _session.owner == os.getpid()


def begin(checks):
    global _session
    _session = Session(checks)


def watch(source):
    """source() returns nodes that the test may use."""
    if is_active():
        _session.sources.append(source)


def before(*nodes, orderly=False):
    """A fault is about to hit these nodes, or any node if none is named. An orderly stop needs no
    check unless a daemon starts again."""
    if is_active():
        _session.call('before_fault', nodes or _session.nodes(), orderly)


def before_command(node, words):
    """`coterie` is about to run there with these arguments."""
    if words and words[0] in ('stop', 'restart'):
        before(node, orderly=True)


def stopped(node):
    """Its daemon has ended after an orderly stop."""
    if is_active():
        _session.call('after_stop', node)


def copied(node, path):
    """The test has made a copy of config.db at this path on the node, and the copy is due."""
    _session.call('after_copy', node, path)


def forget_versions(why):
    """The test has done something after which no earlier version or position counts."""
    _session.call('forget_versions', why)


def lasted():
    """A fault is about to end. What has to hold during a fault is checked now."""
    if is_active():
        _session.call('during_fault', _session.nodes())


def finish():
    """Checks what has recovered by now, and returns the Report of the whole test."""
    return _session.call('finish', _session.nodes())


def end():
    global _session
    if is_active():
        _session.connection.close()
    _session = None
