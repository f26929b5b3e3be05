"""Corosync asks its clients before it stops. The daemon leaves its group first, and agrees."""
import os
import sys
from contextlib import ExitStack
from pathlib import Path

from harness import eq, group_options, test
from lock_actor import actor, fenced, held
from nemesis import ALL
from open_files import Process, log_of

group_options(__name__, seconds=40)

OPTIONS = ['--ack-timeout=60s']
TOKEN_MS = 1500
LEFT = 'disconnected from corosync: corosync is shutting down'
# A client of libcfg, as Pacemaker is. It says "asked", and refuses when it reads a line.
OBJECTOR = '''
import ctypes, select, sys
cfg, handle, fd = ctypes.CDLL('libcfg.so.7'), ctypes.c_uint64(), ctypes.c_int()
assert cfg.corosync_cfg_initialize(ctypes.byref(handle), ctypes.byref(ctypes.c_void_p())) == 1
while (code := cfg.corosync_cfg_trackstart(handle, 0)) != 1:
    assert code == 6, code  # try again
cfg.corosync_cfg_fd_get(handle, ctypes.byref(fd))
print('ready', flush=True)
select.select([fd.value, sys.stdin], [], [])
print('asked', flush=True)
sys.stdin.readline()
cfg.corosync_cfg_replyto_shutdown(handle, 0)
sys.stdin.read()
'''


def patient(c):
    """Corosync then waits for every answer, so a missing one cannot pass for a slow machine."""
    c.wait_primary(ALL, 60, synced=3)
    c.inside(3, 'corosync-cmapctl', '-s', 'cfg.shutdown_timeout', 'u32', 3600_000)


def shut_down(c, *options):
    """Without --force, this works only if every client agrees."""
    pid = c.script('pid', 3, 'corosync').stdout.strip()
    eq(c.inside(3, 'corosync-cfgtool', '-H', *options, timeout=20).stderr, '')
    c.wait(lambda: not os.path.exists(f'/proc/{pid}/fd/0'), 20, 'corosync ends')


def start_again(c):
    c.script('start', 3, 'corosync')
    c.wait_primary(ALL, 60, synced=3)


def count_sockets(c):
    pid = c.script('pid', 3, 'daemon').stdout.strip()
    return sum('socket:' in os.path.realpath(path) for path in Path(f'/proc/{pid}/fd').iterdir())


@test
def the_daemon_returns_if_another_client_refuses(c):
    patient(c)
    with ExitStack() as stack:
        do = actor(c, stack)
        eq(do('f = lock("kept")'), 'ok')
        sockets = count_sockets(c)
        for _ in range(2):  # the second time shows that it is asked again
            with (Process(c, 3, sys.executable, '-c', OBJECTOR) as objector, ExitStack() as inner):
                eq(objector.hear(), 'ready')
                tool = inner.enter_context(Process(c, 3, 'sh', '-c', 'corosync-cfgtool -H 2>&1'))
                inner.callback(objector.say)
                eq(objector.hear(), 'asked')
                before = log_of(c, 3).count('connected to corosync as')
                c.wait(lambda: c.is_primary(1, synced=2) and not held(c, 1), 20, 'node 3 leaves')
                eq(c.status(1)['cluster']['quorate'], True)
                c.write(1, 'meanwhile', 'x')
                c.inside(1, 'sleep', 1)  # in which it tries several times to connect
                eq(log_of(c, 3).count('connected to corosync as'), before, 'joins while asked')
                objector.say()
                eq('Could not shutdown' in tool.process.stdout.read(), True)
            c.wait_primary(ALL, 30, synced=3)
            eq(do('f.write("x"); f.flush(); os.fsync(f.fileno())'), 'ok')
        eq((fenced(c), c.read(1, 'kept')), ([], 'xx'))
        c.wait(lambda: count_sockets(c) <= sockets, 10, 'the old connections are closed')


@test
def the_daemon_leaves_and_agrees_also_after_its_restart(c):
    c.coterie(3, 'restart')
    patient(c)
    before = log_of(c, 3).count(LEFT)
    shut_down(c)
    c.wait(lambda: log_of(c, 3).count(LEFT) == before + 1, 10, 'the log names the cause')
    start_again(c)


@test
def a_hung_disk_is_no_refusal(c):
    patient(c)
    c.inside(3, 'fsfreeze', '--freeze', '/var/lib/coterie')
    with ExitStack() as stack:
        try:
            applied = c.status(1)['sequence']
            writer = stack.enter_context(Process(c, 1, 'sh', '-c', 'echo x >/mnt/f; sync /mnt/f'))
            c.wait(lambda: c.status(1)['sequence'] > applied, 10, 'the write is under way')
            shut_down(c)
        finally:
            c.inside(3, 'fsfreeze', '--unfreeze', '/var/lib/coterie')
    eq(writer.process.returncode, 0)
    start_again(c)
    eq(c.read(3, 'f'), 'x\n')


@test
def a_stopped_daemon_does_not_keep_the_unit_from_stopping(c):
    c.wait_primary(ALL, 60, synced=3)
    c.inside(3, 'corosync-cmapctl', '-s', 'cfg.shutdown_timeout', 'u32', 500)
    c.script('stop', 3, 'daemon')
    try:
        shut_down(c, '--force')
    finally:
        c.script('cont', 3, 'daemon')
    start_again(c)
