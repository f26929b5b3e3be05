"""Whatever a read-only client does, root's commands, a restart and a stop go through."""
import contextlib
import os
import signal
import socket
import struct
import time

from daemon import receive, varint
from harness import eq, group_options, test
from test_group import coterie, daemon, member

group_options(__name__, labels=['asan-nightly'])


def frame(*words):
    body = b'\x01\x01' + varint(len(words)) + b''.join(varint(len(w)) + w for w in words)
    return struct.pack('<I', len(body)) + body


STATUS, WHOLE_LOG = frame(b'status'), frame(b'log', b'read', b'0', b'0', b'debug', b'0')


def polls(s, begun, request=STATUS):
    while True:
        s.sendall(request)
        receive(s, struct.unpack('<I', receive(s, 4))[0])
        begun()
        time.sleep(0.01)


def reads_the_log(s, begun):
    polls(s, begun, WHOLE_LOG)


def sends_half(s, begun):
    s.sendall(STATUS[:-2])
    begun()
    s.recv(1)


def reads_nothing(s, begun):
    s.sendall(STATUS * 1000)
    begun()
    while True:
        s.sendall(STATUS)


def asks_and_leaves(s, begun):
    s.sendall(WHOLE_LOG)
    begun()


@contextlib.contextmanager
def clients(d, who, habits):
    """A process per habit, which connects again whenever it is cut off."""
    pids = []
    for habit in habits:
        heard, tell = os.pipe()
        pids.append(os.fork())
        if pids[-1] == 0:
            try:
                behave(d, who, habit, tell)
            finally:
                os._exit(1)
        os.close(tell)
        eq(os.read(heard, 1), b'x', habit.__name__)
        os.close(heard)
    try:
        yield
    finally:
        for pid in pids:
            os.kill(pid, signal.SIGKILL)
            eq(os.waitpid(pid, 0)[1], signal.SIGKILL, 'how a client ended')


def behave(d, who, habit, tell):
    if who:
        os.setgroups(who['extra_groups'])
        os.setresgid(*[who['group']] * 3)
        os.setresuid(*[who['user']] * 3)
    untold = [tell]
    while True:
        with socket.socket(socket.AF_UNIX) as s, contextlib.suppress(OSError):
            s.connect(str(d.run_dir / 'control.sock'))
            habit(s, lambda: untold and os.write(untold.pop(), b'x'))


def root_gets_through(d):
    for value in ('2M', '3M'):
        d.coterie('set', 'file_size_max=' + value)
        d.coterie('restart', '--within', '20s')  # less than the time for an unfinished request


@test
def members_do_not_hold_up_root(t):
    d = daemon(t)
    for i in range(50):
        d.ask('log', 'append', 'info', 'test', '%d %s' % (i, 'x' * 500))
    with clients(d, member(), [polls, reads_the_log, sends_half, reads_nothing]):
        root_gets_through(d)
        eq(coterie(d, 'status').returncode, 0, 'another member')
        with clients(d, member(), [asks_and_leaves] * 3):
            root_gets_through(d)
            d.expect_alive = False
            d.coterie('stop')
    d.wait_gone()


@test
def a_poller_that_is_root_does_not_hold_up_a_restart(t):
    d = daemon(t)
    with clients(d, None, [polls]):
        root_gets_through(d)
