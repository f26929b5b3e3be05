"""What is wrong is said in one line with the remedy, and the local tree stays readable. (No corosync, empty nodes alone: test_begin.py; a database of
another cluster: test_faults.py; files that corosync would refuse: test_admin.py.)"""
import json
import subprocess
import time

from harness import eq, group_options, test
from test_faults import Writer

group_options(__name__, seconds=60, properties={'PROCESSORS': 2})

ALL = (1, 2, 3)
OPTIONS = ['--read-only-grace=60s']  # what waits while a member is expelled is not refused, however long that takes
SECOND = ['--db', '/var/lib/coterie/second.db', '--run-dir', '/run/second']


def log(c, node):
    return (c.mnt(node).parent / 'run/coterie/coteried.log').read_text(errors='replace')


def reason_of(c, node, run_dir='/run/second'):
    done = c.coterie(node, '--run-dir', run_dir, 'status', '--json', check=False)
    return json.loads(done.stdout)['reason'] if done.returncode == 0 else ''


def views(c):
    """(corosync's rings, view changes)"""
    seen = [c.status(n) for n in ALL]
    return [s['cluster']['ring'] for s in seen], [s['counters']['view_changes'] for s in seen]


@test(timeout=60)
def two_with_one_id(c):
    """A second daemon with the node's id does not join, and the others see nothing of it."""
    for _ in range(5):
        c.wait_primary(ALL, 30, synced=3)
        rings, before = views(c)
        a_second_one(c)
        after = views(c)
        if after[0] == rings:  # else corosync itself made another view
            eq(after[1], before, 'view changes')
            break
    else:
        raise AssertionError('corosync made a new ring each time')
    c.wait_primary(ALL, 10, synced=3)


def a_second_one(c):
    c.inside(2, 'mkdir', '-p', '/run/second-tree')
    c.inside(2, c.bin / 'coteried', '--standalone', '--node=2', *SECOND, '/run/second-tree')
    c.inside(2, 'sh', '-c', 'echo mine > /run/second-tree/own')
    c.coterie(2, '--run-dir', '/run/second', 'stop')
    c.inside(2, c.bin / 'coteried', *SECOND, '/run/second-tree')
    try:
        c.wait(lambda: 'is already in this group' in reason_of(c, 2), 10, 'the second one says why')
        eq(c.inside(2, 'cat', '/run/second-tree/own').stdout, 'mine\n')
        eq('Read-only' in c.inside(2, 'sh', '-c', 'echo x > /run/second-tree/own', check=False).stderr, True)
        time.sleep(1)  # in which it would be seen
    finally:
        c.coterie(2, '--run-dir', '/run/second', 'stop')
        c.inside(2, 'sh', '-c', 'rm -f /var/lib/coterie/second.db*')


@test(timeout=60)
def no_rights(c):
    """A daemon that may mount and is not root: corosync refuses whoever is neither root nor named in uidgid.d."""
    c.wait_primary(ALL, 30, synced=3)
    c.inside(2, 'sh', '-c', 'mkdir -p /run/third /run/third-tree /run/third-db && chown 65534:65534 /run/third /run/third-tree /run/third-db')
    c.inside(2, 'sh', '-c', 'mknod -m 666 /run/fuse c 10 229 && mount --bind /run/fuse /dev/fuse')  # for this node only
    mine = ['setpriv', '--reuid', '65534', '--regid', '65534', '--clear-groups', '--inh-caps', '+sys_admin', '--ambient-caps', '+sys_admin']
    c.inside(2, *mine, c.bin / 'coteried', '--db', '/run/third-db/tree.db', '--run-dir', '/run/third', '/run/third-tree')
    try:
        c.wait(lambda: 'uidgid.d' in reason_of(c, 2, '/run/third'), 10, 'it says why')
        c.inside(2, *mine, 'ls', '/run/third-tree/.coterie')
        eq('Input/output error' in c.inside(2, *mine, 'ls', '/run/third-tree', check=False).stderr, True, 'it has no tree')
    except AssertionError as e:
        raise AssertionError('%s; it says %r; its log: %s' % (e, reason_of(c, 2, '/run/third'), c.inside(2, 'cat', '/run/third/coteried.log', check=False).stdout)) from None
    finally:
        c.coterie(2, '--run-dir', '/run/third', 'stop')


def nonsense(c, mode, seconds=7, meanwhile=lambda: None):
    """Instead of node 3's daemon, for so long and until a writer elsewhere has gone on beside it."""
    c.wait_primary(ALL, 30, synced=3)
    pids = [c.status(n)['pid'] for n in (1, 2)]
    c.coterie(3, 'stop')
    c.wait_primary((1, 2), 10, synced=2)
    w = Writer(c, 1, 'nonsense-' + mode)
    w.goes_on()
    liar = subprocess.Popen(['nsenter', '-t', str(c.init_pid(3)), '-m', '-n', '-u', '-p', '--', str(c.bin / 'nonsense'), 'coterie', mode, '7'],
                            stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
    try:
        eq(liar.stdout.readline(), 'joined\n')
        time.sleep(seconds)
        meanwhile()
        w.goes_on()
        eq(liar.poll(), None, 'it still talks')
        said = liar.communicate(timeout=60)[0]
        eq(liar.returncode, 0, said)
    finally:
        liar.kill()
    c.wait_primary((1, 2), 20)
    w.end()
    c.script('start', 3, 'daemon')
    c.wait_primary(ALL, 30, synced=3)
    c.wait_equal()
    w.check()
    eq([c.status(n)['pid'] for n in (1, 2)], pids, 'nobody was restarted')
    c.notes.append('%s: %s; %d writes, longest wait of a writer %.2f s, %d refused' % (mode, said.strip(), len(w.acknowledged), w.longest, w.refused))
    eq(w.refused, 0, 'writes that failed')


@test(timeout=120)
def garbage(c):
    """Bytes at random, and messages that are much too long: dropped, and the sender is named."""
    for mode in ('garbage', 'huge'):
        nonsense(c, mode)
        for n in (1, 2):
            eq('node 3 sent a damaged message' in log(c, n), True)


@test(timeout=60)
def silent(c):
    """A member that says nothing is expelled."""
    nonsense(c, 'silent')
    eq('node 3 has made no progress' in log(c, 1), True)


@test(timeout=60)
def lengths(c):
    """Intact headers, bodies at random."""
    nonsense(c, 'lengths')


@test(timeout=60)
def member(c):
    """A member that is counted and then talks nonsense."""
    before = log(c, 1).count('supports protocol versions')
    nonsense(c, 'member')
    eq(log(c, 1).count('supports protocol versions'), before, 'set aside for its version')


@test(timeout=60)
def another_version(c):
    """A member that speaks another protocol version is set aside by name."""
    nonsense(c, 'version')
    eq('node 3 supports protocol versions 255 to 255, but the cluster uses 4: ignoring it' in log(c, 1), True)


@test(timeout=60)
def a_member_that_is_too_old(c):
    """It is set aside too, and the commands name it and the remedy."""
    def is_named():
        c.wait(lambda: 'node 3 supports protocol versions 3 to 3' in log(c, 1), 30, 'set aside')
        for command in ('status', 'doctor'):
            said = ' '.join(c.coterie(1, command, check=False).stdout.split())
            assert 'runs a release of Coterie that is too old' in said and 'upgrade Coterie on' in said, said

    nonsense(c, 'old', seconds=0, meanwhile=is_named)
