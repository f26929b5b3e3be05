"""Open files across a restart of corosync: writes are kept, or their loss cannot be overlooked."""
import os
from contextlib import ExitStack

from daemon import Control
from harness import eq, group_options, test
from lock_actor import start
from test_fencing import ALL, error_of, go, log_of

OPTIONS = ['--ack-timeout=3s', '--gather-time=60s']
TOKEN_MS = 1500
group_options(__name__, tier='standard', seconds=10)


def create(c, name, text, flags=os.O_TRUNC):
    fd = os.open(c.mnt(3) / name, os.O_WRONLY | os.O_CREAT | flags)
    os.write(fd, text)
    return fd


@test(timeout=120)
def generators_and_logs(c):
    with ExitStack() as stack:
        write_across_the_restart(c, stack)


def write_across_the_restart(c, stack):
    c.wait_primary(ALL, 30, synced=3)
    mnt = c.mnt(3)
    c.write(1, 'f', 'old')
    c.write(1, 'held.tmp', 'left over')  # the shell's truncation of it outlasts the restart
    shell = start(c, stack, 'sh', '-c',
                  '{ read go; echo new; read go; } >/mnt/held.tmp && mv /mnt/held.tmp /mnt/f')
    c.wait(lambda: c.read(3, 'held.tmp') == '', 10, 'the shell has opened the file')
    # Starting a program would close copies of the descriptors, which sends their writes.
    control = Control(mnt.parent / 'run/coterie')
    corosync = int(c.script('pid', 3, 'corosync').stdout)
    closed, refused = create(c, 'closed.tmp', b'new'), create(c, 'refused.tmp', b'n')
    os.fsync(refused)
    log = create(c, 'log', b'early\n', os.O_APPEND)
    os.kill(corosync, 9)
    c.wait(lambda: not control.status()['writable'], 30, 'node 3 is read-only')
    eq([error_of(os.close, closed), error_of(os.fsync, log), error_of(os.write, refused, b'ew'),
        error_of(os.close, refused)], ['EROFS', 'EROFS', 'EROFS', 'ok'])
    go(shell)
    assert 'error' in shell.stdout.readline()
    c.script('start', 3, 'corosync')
    c.wait_primary(ALL, 60, synced=3)
    c.coterie(3, 'restart')
    go(shell)
    eq(c.wait_ended(shell, 'the script'), 1)
    for name in ('closed.tmp', 'refused.tmp', 'held.tmp'):
        eq((error_of(os.rename, mnt / name, mnt / 'f'), c.read(1, 'f')), ('EIO', 'old'))
        assert f'refusing to rename or link "/{name}"' in log_of(c, 3)
    c.write(2, 'closed.tmp', 'from node 2')
    os.rename(mnt / 'closed.tmp', mnt / 'f')
    os.write(log, b'late\n')
    os.rename(mnt / 'log', mnt / 'log.1')
    os.close(log)
    eq((c.read(1, 'f'), c.read(1, 'log.1')), ('from node 2', 'late\n'))
