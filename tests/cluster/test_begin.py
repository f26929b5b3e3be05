"""How a cluster begins: without corosync, with empty nodes alone, with a standalone tree."""
import errno
import time

from cluster import NO_QUORUM
from harness import eq, test
from test_healing import error_of

ALL = (1, 2, 3)


def anew(c):
    """Nodes with corosync and without daemons."""
    c.down()
    c.script('up', c.count, '--no-daemon')
    (c.dir / 'daemon.options').write_text('')
    c.is_up = True


@test(timeout=90)
def without_corosync(c):
    """The mount answers at once and says why it cannot be written; it can be stopped; when corosync comes it goes on by itself."""
    anew(c)
    for n in ALL:
        c.script('kill', n, 'corosync')
    c.coterie(1, 'cluster', 'init', '--db', '/var/lib/coterie/tree.db')
    took = []
    for n in ALL:
        began = time.monotonic()
        c.script('start', n, 'daemon')
        took.append(time.monotonic() - began)
        eq(error_of(c.write, n, 'refused', 'x'), errno.EROFS if n == 1 else errno.EIO, 'a write without corosync')
        c.wait(lambda: 'corosync is not running' in c.reason(n), 20, 'the first attempt to connect')
        s = c.status(n)
        eq((s['primary'], s['writable'], s['cluster']['connected'], s['members']), (False, False, False, []))
        eq('corosync is not running' in s['reason'], True, s['reason'])
        for command in (['sync'], ['set', 'file_size_max=1M']):
            done = c.coterie(n, *command, check=False)
            eq(done.returncode, NO_QUORUM, done.stderr)
            eq('corosync is not running' in done.stderr, True, done.stderr)
    began = time.monotonic()
    c.coterie(3, 'stop')
    c.notes.append('the mount answered after %.2f s, and stopped in %.2f s' % (max(took), time.monotonic() - began))
    c.script('start', 3, 'daemon')
    for n in ALL:
        c.script('start', n, 'corosync')
    c.notes.append('writable %.2f s after corosync was started' % c.wait_primary(ALL, 30, synced=3))


@test(timeout=60)
def empty_nodes_found_nothing(c):
    """Empty nodes wait; `coterie cluster init` on one that runs founds the cluster, once."""
    anew(c)
    for n in ALL:
        c.script('start', n, 'daemon')
    for n in ALL:
        c.wait(lambda: 'no member belongs to a cluster yet' in c.reason(n), 20, 'node %d waits for a founder' % n)
    done = c.coterie(2, 'cluster', 'init', 'othername', check=False)
    eq((done.returncode, 'testcluster' in done.stderr), (1, True), done.stderr)
    eq(error_of(c.write, 2, 'refused', 'x'), errno.EIO)
    c.coterie(2, 'cluster', 'init', 'testcluster')
    c.notes.append('writable %.2f s after init' % c.wait_primary(ALL, 20, synced=3))
    for n in ALL:
        done = c.coterie(n, 'cluster', 'init', check=False)
        eq((done.returncode, 'already' in done.stderr), (1, True), done.stderr)
    c.wait_equal()


@test(timeout=60)
def standalone_tree_becomes_the_clusters(c):
    """A tree that was made standalone is brought in by its node, whatever its node number was."""
    anew(c)
    c.inside(2, c.bin / 'coteried', '--standalone', '--db', '/var/lib/coterie/tree.db', '/mnt')
    for i in range(300):
        c.write(2, 'old-%d' % i, '%d' % i * 1000)
    digest = c.status(2)['digest']
    c.coterie(2, 'stop')
    for n in ALL:
        c.script('start', n, 'daemon')
    took = c.wait_primary(ALL, 30, synced=3)
    eq(c.wait_equal()[2], digest)
    for n in ALL:
        eq(c.read(n, 'old-299'), '299' * 1000)
        c.write(n, 'old-%d' % n, 'new')
    c.wait_equal()
    c.notes.append('all have it %.2f s after the start' % took)


@test(timeout=60)
def all_stopped_and_started(c):
    """A clean stop of all nodes and a start of two: they have everything and need nobody else."""
    c.wait_primary(ALL, 30, synced=3)
    c.write(1, 'last', 'word')
    before = c.wait_equal()
    for n in ALL:
        c.coterie(n, 'stop')
    for n in (2, 3):
        c.script('start', n, 'daemon')
    took = c.wait_primary((2, 3), 20, synced=2)
    eq(c.wait_equal((2, 3))[1] >= before[1], True)  # since then: who stopped is no member any more
    for n in (2, 3):
        eq(c.read(n, 'last'), 'word')
    c.script('start', 1, 'daemon')
    c.wait_primary(ALL, 20, synced=3)
    eq(c.read(1, 'last'), 'word')
    c.notes.append('writable %.2f s after the start of two' % took)


@test(timeout=90)
def member_used_alone_meanwhile(c):
    """Who starts a member's database with --standalone has two histories; the one that was acknowledged in the cluster is not ended by the other."""
    c.wait_primary(ALL, 30, synced=3)
    c.write(1, 'alone', 'before')
    c.wait_equal()
    c.coterie(3, 'stop')
    c.wait_primary((1, 2), 20, synced=2)
    c.inside(3, c.bin / 'coteried', '--standalone', '--db', '/var/lib/coterie/tree.db', '--run-dir', '/run/coterie', '/mnt')
    for i in range(50):  # longer than what the others do
        c.write(3, 'alone', 'there %d' % i)
    c.coterie(3, 'stop')
    c.write(1, 'alone', 'acknowledged')
    c.script('start', 3, 'daemon')
    c.wait(lambda: 'a different cluster' in c.reason(3), 20, 'node 3 is set aside')
    c.wait_primary((1, 2), 20, synced=2)
    for n in (1, 2):
        eq(c.read(n, 'alone'), 'acknowledged')
    eq(c.read(3, 'alone'), 'there 49', 'nothing of it is lost either')
    c.write(2, 'alone', 'goes on')
    c.coterie(3, 'stop')
    c.inside(3, 'sh', '-c', 'rm -rf /var/lib/coterie/tree.db*')
    c.script('start', 3, 'daemon')
    c.wait_primary(ALL, 20, synced=3)
    c.wait_equal()
    eq(c.read(3, 'alone'), 'goes on')
