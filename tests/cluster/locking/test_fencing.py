"""No write lands after its lock is lost, or after an earlier write through its open file is."""
import errno
import fcntl
import os
import sqlite3
import sys
import time
from contextlib import ExitStack, closing
from pathlib import Path

from harness import eq, group_options, test
from lock_actor import start

group_options(__name__, seconds=50)

ALL = (1, 2, 3)
OPTIONS = ['--ack-timeout=3s']
TOKEN_MS = 1500
HOLDER = Path(__file__).resolve().parent / 'stale_holder.py'
WAIT = 'echo ready; read go; '
# Each is a shell command on the file $1. tee reports what close(2) returns; a builtin would not.
SCRIPTS = {
    'child': f'flock $1 sh -c "{WAIT} echo stale | tee $1"',
    'lock-file': f'exec 9<$1.lock; flock 9; {WAIT} echo stale | tee -a $1',
    'remove': f'flock $1.lock sh -c "{WAIT} rm $1"',
    'put': f'flock $1.lock sh -c "{WAIT} echo stale | \'$0\' put $1"',
}
PROGRAMS = ('flock', 'fcntl', 'ofd', 'mapped', 'claimed', 'rename', 'sqlite')


def go(process):
    process.stdin.write('go\n')
    process.stdin.flush()


def start_holder(c, stack, kind, name):
    c.write(1, name, 'first\n')
    c.write(1, name + '.lock', '')
    if kind == 'sqlite':
        query(c, 1, name, "CREATE TABLE t AS SELECT 'first' AS value")
    if kind in SCRIPTS:
        return start(c, stack, 'sh', '-c', SCRIPTS[kind], c.bin / 'coterie', '/mnt/' + name)
    return start(c, stack, sys.executable, HOLDER, kind, '/mnt/' + name)


def query(c, node, name, statement):
    code = ('import sqlite3, sys; db = sqlite3.connect(sys.argv[1], isolation_level=None, '
            'timeout=60); print(db.execute(sys.argv[2]).fetchall())')
    return c.inside(node, sys.executable, '-c', code, f'/mnt/{name}.db', statement).stdout.strip()


def write_as_next_holder(c, name):
    with (c.mnt(1) / (name + '.lock')).open() as lock, (c.mnt(1) / name).open('r+') as f:
        for locked in (lock, f):
            fcntl.flock(locked, fcntl.LOCK_EX)
        fcntl.lockf(f, fcntl.LOCK_EX)
        f.write('newer\n')
    if name.startswith('sqlite'):
        query(c, 1, name, "UPDATE t SET value = 'newer'")


def error_of(call, *args):
    try:
        call(*args)
    except OSError as e:
        return errno.errorcode[e.errno]
    return 'ok'


def log_of(c, node):
    return (c.mnt(node).parent / 'run/coterie/coteried.log').read_text()


def paused_holders(c, what, restart=False):
    """Holders on node 3 write before the others notice its pause, after that, or once back."""
    c.wait_primary(ALL, 30, synced=3)
    # A store that is made after the node is back, under no lock, takes a new claim.
    cases = {f'{kind}-{what}-{when}': (kind, when)
             for kind in (*PROGRAMS, *SCRIPTS) for when in ('early', 'late', 'back')
             if (kind, when) != ('claimed', 'back')}
    with ExitStack() as stack:
        holders = {name: start_holder(c, stack, kind, name) for name, (kind, _) in cases.items()}
        for name, process in holders.items():
            eq(process.stdout.readline(), 'ready\n', name)

        def release(moment):
            for name, (_, when) in cases.items():
                if when == moment:
                    go(holders[name])

        if restart:
            c.coterie(3, 'restart')
        c.script('stop', 3, what)
        release('early')
        c.wait(lambda: error_of(c.write, 1, 'ping', '') == 'ok', 30, 'node 1 goes on without it')
        for name in cases:
            write_as_next_holder(c, name)
        release('late')
        time.sleep(0.5)
        c.script('cont', 3, what)
        c.wait_primary(ALL, 60, synced=3)
        if restart:
            c.coterie(3, 'restart')
        c.inside(3, 'sh', '-c', 'echo unlocked | tee /mnt/bystander')
        release('back')
        for name, process in holders.items():
            eq(c.wait_ended(process, name), 1, f'exit status of {name} ({process.stdout.read()})')
    c.coterie(3, 'sync')
    c.wait_equal()
    for name, (kind, _) in cases.items():
        eq([c.read(n, name) for n in ALL], ['newer\n'] * 3, name)
        if kind == 'sqlite':
            with closing(sqlite3.connect(':memory:')) as db:
                db.deserialize((c.mnt(2) / (name + '.db')).read_bytes())
                eq(db.execute('SELECT * FROM t').fetchall(), [('newer',)], name)
    assert f'a lock on "/flock-{what}-back" was lost' in log_of(c, 3), log_of(c, 3)


@test(timeout=120)
def corosync_is_paused(c):
    paused_holders(c, 'corosync')


@test(timeout=120)
def rewrite_across_a_restart_of_corosync(c):
    rewrite_across(c, 'restarted', ('kill', 3, 'corosync'), ('start', 3, 'corosync'))


@test(timeout=120)
def the_daemon_is_paused_between_restarts(c):
    paused_holders(c, 'daemon', restart=True)


@test(timeout=120)
def holders_outlive_their_daemon(c):
    """They write by path, to the next daemon's mount."""
    c.wait_primary(ALL, 30, synced=3)
    again = f'exec 9<$1; flock 9; {WAIT} exec 9<$1; flock 9; flock -u 9; echo again | tee $1'
    c.write(1, 'again', '')
    with ExitStack() as stack:
        holders = {kind: start_holder(c, stack, kind, 'outlives-' + kind) for kind in SCRIPTS}
        relocker = start(c, stack, 'sh', '-c', again, 'sh', '/mnt/again')
        for process in (*holders.values(), relocker):
            eq(process.stdout.readline(), 'ready\n')
        c.script('kill', 3, 'daemon')
        c.script('start', 3, 'daemon')
        c.coterie(3, 'stop')
        c.script('start', 3, 'daemon')
        c.wait_primary(ALL, 60, synced=3)
        c.coterie(3, 'restart')
        c.inside(3, 'sh', '-c', 'echo unlocked | tee /mnt/bystander')
        for kind, process in holders.items():
            write_as_next_holder(c, 'outlives-' + kind)
            go(process)
            eq((c.wait_ended(process, kind), c.read(2, 'outlives-' + kind)), (1, 'newer\n'), kind)
        go(relocker)
        eq((c.wait_ended(relocker, 'relocker'), c.read(2, 'again')), (0, 'again\n'))
    assert 'had locked "/outlives-child" when the previous' in log_of(c, 3), log_of(c, 3)
    listed = c.mnt(3).parent / 'run/coterie/lock-holders'
    c.wait(lambda: not any(listed.read_bytes()[24:]), 10, 'holders that have exited are forgotten')


@test(timeout=120)
def a_lease_expires_while_its_write_waits(c):
    c.wait_primary(ALL, 30, synced=3)
    c.write(1, 'leased', 'first\n')
    lock = [c.bin / 'coterie', 'lock', '--ttl', '4s', 'job', '--', 'sh', '-c']
    with ExitStack() as stack:
        holder = start(c, stack, *lock, WAIT + 'echo stale | tee /mnt/leased')
        eq(holder.stdout.readline(), 'ready\n')
        c.script('stop', 3, 'corosync')
        go(holder)
        c.wait_primary((1, 2), 30, synced=2)
        c.inside(1, *lock, 'echo newer >/mnt/leased')
        c.script('cont', 3, 'corosync')
        c.wait_primary(ALL, 60, synced=3)
        assert c.wait_ended(holder, 'the first holder') != 0
    c.coterie(3, 'sync')
    eq([c.read(n, 'leased') for n in ALL], ['newer\n'] * 3)


def rewrite_across(c, name, fault, repair):
    """A shell rewrites a file with `>`, and its node is away between two lines."""
    c.wait_primary(ALL, 30, synced=3)
    old = 'allow=everybody\nport=1\nuser=old-user\n'
    for path in (name, name + '.gap'):
        c.write(1, path, old)
    script = (f'set -e; {{ read go; echo allow=root; read go; echo port=2; }} >/mnt/{name}')
    with ExitStack() as stack:
        shell = start(c, stack, 'bash', '-c', script)
        c.wait(lambda: c.read(3, name) == '', 10, 'the shell has opened the file')
        fd = os.open(c.mnt(3) / (name + '.gap'), os.O_WRONLY | os.O_TRUNC)
        os.write(fd, b'one\n')
        os.fsync(fd)
        c.script(*fault)
        go(shell)
        c.wait_not_primary(3, 40)
        eq(error_of(os.write, fd, b'two\n'), 'EROFS')
        c.wait(lambda: shell.poll() or f'a write to "/{name}" was lost' in log_of(c, 3), 20,
               'the first line is refused, or the log names the file')
        c.script(*repair)
        c.wait_primary(ALL, 60, synced=3)
        c.coterie(3, 'restart')
        if shell.poll() is None:
            go(shell)
        eq(c.wait_ended(shell, 'the script'), 1, 'exit status of the script')
        eq([error_of(os.write, fd, b'three\n'), error_of(os.write, fd, b'two\n'),
            error_of(os.fsync, fd), error_of(os.fsync, fd), error_of(os.close, os.dup(fd)),
            error_of(os.close, fd)], ['EIO'] * 6)
    c.coterie(3, 'sync')
    assert c.read(1, name) in (old, ''), c.read(1, name)
    eq(c.read(1, name + '.gap'), 'one\n')


@test(timeout=120)
def rewrite_across_a_partition(c):
    rewrite_across(c, 'cut', ('partition', '1,2', '3'), ('heal',))
