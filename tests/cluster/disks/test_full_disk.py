"""A node whose disk is full joins the cluster when space returns, without a restart."""
import errno
import os

from filler import leave_free, release
from harness import eq, fails, group_options, test

group_options(__name__, seconds=50)

ALL = (1, 2, 3)
MIB = 1 << 20
OPTIONS = ('--log-size', '1M', '--ack-timeout', '3s')


def disk(c, node):
    return c.mnt(node).parent / 'var/lib/coterie'


def recycle_logs(c):
    """The donors' logs no longer reach back, so node 3 has to catch up by difference."""
    for i in range(3):
        c.write(1, 'busy', str(i))
        for node in (1, 2):
            c.coterie(node, 'sync', '--checkpoint')


def newcomer(c, busy):
    """The space that is freed holds the tree only once."""
    c.wait_primary(ALL, 30, synced=3)
    c.coterie(3, 'stop')
    for path in disk(c, 3).glob('tree.db*'):
        path.unlink()
    c.wait_primary((1, 2), 30, synced=2)
    files = {'f%d' % i: os.urandom(MIB) for i in range(12)}
    for name, data in files.items():
        (c.mnt(1) / name).write_bytes(data)
    if busy:
        recycle_logs(c)
    # Root's reserved blocks now take CAP_SYS_RESOURCE, for the filler as for the daemon.
    c.inside(3, 'mount', '-o', 'remount,resuid=65534', '/var/lib/coterie')
    filler = leave_free(disk(c, 3), 9 * MIB)
    c.script('start', 3, 'daemon')
    c.wait(lambda: 'is full' in c.reason(3), 30, 'the disk of node 3 is full')

    def has_left():
        for i in range(200):
            c.write(1, 'busy', str(i))
        return len(c.status(1)['members']) == 2
    if busy:
        c.wait(has_left, 60, 'node 3 stops queueing messages')
        recycle_logs(c)
    eq(c.status(3)['store']['failed'], False)
    eq(c.status(3)['writable'], False)
    eq('is full' in c.reason(3), True, c.reason(3))
    release(filler, 9 * MIB)
    c.wait_primary(ALL, 30, synced=3)
    c.write(3, 'back', 'again')
    c.wait_equal()
    eq({name: (c.mnt(3) / name).read_bytes() for name in files} == files, True)
    c.coterie(3, 'stop')
    c.coterie(3, 'check', '/var/lib/coterie/tree.db')
    os.unlink(filler)
    c.script('start', 3, 'daemon')


@test(timeout=120)
def member_starts_on_a_full_disk(c):
    """It serves reads, and stays out of the group until it can write."""
    c.wait_primary(ALL, 30, synced=3)
    c.write(1, 'file', 'old')
    c.coterie(2, 'stop')
    for suffix in ('ballast', 'journal'):  # without a journal, ext4 too needs space for a start
        (disk(c, 2) / ('tree.db-' + suffix)).unlink()
    filler = leave_free(disk(c, 2))
    c.script('start', 2, 'daemon')
    c.wait_primary((1, 3), 30, synced=2)
    c.write(1, 'file', 'new')
    eq(c.read(2, 'file'), 'old')
    eq('is full' in c.reason(2), True, c.reason(2))
    eq(len(c.status(1)['members']), 2)
    os.unlink(filler)
    c.wait_primary(ALL, 30, synced=3)
    eq(c.read(2, 'file'), 'new')


@test(timeout=120)
def newcomer_in_a_quiet_cluster(c):
    newcomer(c, busy=False)


@test(timeout=240)
def newcomer_in_a_busy_cluster(c):
    """It receives the whole tree, more messages than it can keep, and then a difference."""
    newcomer(c, busy=True)


@test(timeout=120)
def member_that_is_left_behind_says_so(c):
    c.wait_primary(ALL, 30, synced=3)
    c.inside(2, 'mount', '-o', 'remount,resuid=65534', '/var/lib/coterie')
    filler = leave_free(disk(c, 2))

    def is_full():
        (c.mnt(1) / os.urandom(8).hex()).write_bytes(os.urandom(MIB))
        return 'is full' in c.reason(2)
    c.wait(is_full, 60, 'the disk of node 2 is full')
    status = c.status(2)
    eq((status['writable'], status['primary']), (False, False))
    eq([m for m in status['members'] if m['node'] == 2 and m['synced']], [])
    assert 'is full' in c.coterie(2, 'status', '--wait', '2s', check=False).stderr
    os.unlink(filler)
    c.wait_primary(ALL, 60, synced=3)
    eq(c.status(2)['writable'], True)


@test(timeout=120)
def calls_end_on_a_member_whose_log_the_others_fill(c):
    c.down()
    c.up('--log-size=1M')  # which is soon full
    c.wait_primary(ALL, 30, synced=3)
    c.write(1, 'old', 'content')
    c.coterie(2, 'stop')
    (disk(c, 2) / 'tree.db-ballast').unlink()
    filler = leave_free(disk(c, 2))
    c.script('start', 2, 'daemon')
    c.wait_primary(ALL, 30, synced=3)

    def stands_still():
        for _ in range(20):
            (c.mnt(1) / os.urandom(8).hex()).write_bytes(os.urandom(900))
        return 'resumes automatically' in c.reason(2)
    c.wait(stands_still, 90, 'the log of node 2 is full')
    fails(errno.ENOSPC, os.unlink, c.mnt(2) / 'old')
    with open(c.mnt(2) / 'old') as f:
        eq(f.read(), 'content')
    eq('old' in os.listdir(c.mnt(2)), True)
    os.unlink(filler)
    c.wait_primary(ALL, 60, synced=3)
    os.unlink(c.mnt(2) / 'old')
    c.wait_equal()
