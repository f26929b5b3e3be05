"""For each fault that the test cluster can make, doctor names the cause on every node."""
import json

from cluster import TWO_AND_DEVICE, on
from harness import eq, group_options, test

group_options(__name__, seconds=150)

ALL = (1, 2, 3)
OPTIONS = ['--ack-timeout=3s']
TOKEN_MS = 2000

UNREACHABLE = 'node 3 (node3) is offline: its corosync cannot be reached'
NO_DAEMON = 'coteried is not running'
CAUSES = ('is offline', 'expelled', 'not connected', 'does not', 'stalled', 'stopped', 'read-only',
          'votes present', 'cannot', 'not running', 'not responding', NO_DAEMON)

# The fault, its repair, what nodes 1 and 2 must say, and what node 3 must say.
QUICK = (
    (('kill', 3, 'daemon'), ('start', 3, 'daemon'),
     'node 3 (node3) is offline: its corosync answers, but its coteried has not', NO_DAEMON),
    (('kill', 3, 'corosync'), ('start', 3, 'corosync'), UNREACHABLE, 'not connected'),
    (('partition', '1,2', 3), ('heal',), UNREACHABLE,
     'node 1 (node1) is offline: its corosync cannot be reached'),
)
SLOW = (
    (('stop', 3, 'daemon'), ('cont', 3, 'daemon'), 'node 3 was expelled', 'is not responding'),
    (('stop', 3, 'corosync'), ('cont', 3, 'corosync'), 'node 3 (node3) is offline',
     'it is stopped'),
    (('shutdown', 3), ('boot', 3), UNREACHABLE, 'corosync is not running'),
    (('powercut', 3), ('boot', 3), UNREACHABLE, 'corosync is not running'),
)


def complaints(c, node):
    done = c.coterie(node, '--timeout', 3, 'doctor', '--json', check=False)
    return [f['finding'] for f in json.loads(done.stdout) if f['level'] in ('fault', 'advice')]


def names(c, node, cause):
    c.wait(lambda: any(cause in text for text in complaints(c, node)), 40,
           lambda: 'node %d says "%s": %s' % (node, cause, complaints(c, node)))


def healthy(c, nodes=ALL):
    c.wait_primary(nodes, 60, synced=len(nodes))
    for n in nodes:
        c.wait(lambda: not [text for text in complaints(c, n) if any(x in text for x in CAUSES)],
               40, lambda: 'node %d finds no cause: %s' % (n, complaints(c, n)))
        eq(c.coterie(n, 'doctor', check=False).returncode, 0)
    if len(nodes) == len(ALL):
        c.coterie(1, 'doctor', '--all-nodes')


def states(c, node):
    return [line.split()[3] for line in c.coterie(node, 'members').stdout.splitlines()[1:4]]


@test
def a_full_dev_shm_is_not_taken_for_a_stopped_corosync(c):
    def buffers():
        return c.inside(3, 'find', '/dev/shm', '-path', '/dev/shm/qb-*/*', check=False).stdout

    assert buffers()
    c.script('kill', 3, 'daemon')
    c.wait(lambda: not buffers(), 60, 'corosync frees them')  # or else that would make room later
    c.inside(3, 'sh', '-c', 'mount -o remount,size=$(df -k --output=used /dev/shm | tail -1 | '
             'tr -d " ")k /dev/shm; cat /dev/zero >/dev/shm/filler', check=False)
    c.script('start', 3, 'daemon')
    names(c, 3, 'no space is left in /dev/shm')
    assert '/dev/shm' in c.coterie(3, 'status', check=False).stdout
    c.inside(3, 'sh', '-ec', 'rm /dev/shm/filler; mount -o remount,size=50% /dev/shm')
    healthy(c)


@test(timeout=600)
def each_fault_is_named(c):
    healthy(c)
    for fault, repair, outside, inside in QUICK + SLOW:
        c.script(*fault)
        if fault == ('stop', 3, 'daemon'):  # it is expelled only when a write waits for it
            c.write(1, 'file', 'x')
        for n in ALL:
            names(c, n, inside if n == 3 else outside)
        if fault[:2] == ('kill', 3):
            c.coterie(1, 'doctor')
            done = c.coterie(1, 'doctor', '--all-nodes', '--json', check=False)
            faults = [f['finding'] for f in json.loads(done.stdout) if f['level'] == 'fault']
            eq((done.returncode, faults), (1, ['node 3 (node3) is offline']))
        if fault == ('kill', 3, 'corosync'):
            eq(states(c, 1), ['synced', 'synced', 'offline'])
            for words in (['status'], ['cluster', 'status']):
                head = c.coterie(1, *words).stdout.split('\n\n')[0].splitlines()
                eq([line.split()[0] for line in head], ['state', 'missing', 'quorum', 'advice'])
                eq(head[:2], ['state    writable',
                              'missing  node 3 (node3) is offline; its vote does not count'])
                eq('bring the missing nodes back' in head[3], True, head[3])
            eq([n['online'] for n in json.loads(c.coterie(1, 'nodes', '--json').stdout)],
               [True, True, False])
            eq(len(json.loads(c.coterie(1, 'members', '--json').stdout)), 2)
            listed = json.loads(c.coterie(1, 'members', '--json', '--all').stdout)
            eq([m['online'] for m in listed], [True, True, False])
            eq(states(c, 3), ['unknown'] * 3)
            eq('not connected to its corosync' in c.coterie(3, 'members').stdout, True)
            findings = json.loads(c.coterie(3, 'doctor', '--json', check=False).stdout)
            eq([f['level'] == 'ok' for f in findings if f['check'] == 'writable'], [False])
            eq('expelled' in str(complaints(c, 3)) + c.read(3, '.coterie/members'), False)
        c.script(*repair)
        healthy(c)


@test(timeout=600)
def a_frozen_peer_is_named_without_a_write(c):
    healthy(c)
    before = c.status(1)['sequence']
    c.script('stop', 3, 'daemon')
    try:
        names(c, 1, 'node 3 (node3) is not responding')
        eq(c.status(1)['sequence'], before)
    finally:
        c.script('cont', 3, 'daemon')
    healthy(c)
    c.wait(lambda: 'coteried.p' not in c.coterie(1, 'node', 'get').stdout, 20, 'no key is left')


@test(timeout=600)
def faulty_files_are_named(c):
    conf = c.dir / 'node1/etc/corosync.conf'
    text = conf.read_text()
    conf.write_text(text.replace('aes256', 'aes265'))
    names(c, 1, 'corosync cannot start with /etc/corosync/corosync.conf: line 5')
    conf.write_text(text)
    healthy(c)


@test(timeout=600)
def one_way_loss_is_named(c):
    c.script('cut', 3, 1)
    names(c, 1, 'node 3')
    names(c, 3, 'node 1')
    c.script('heal')
    healthy(c)


@test(timeout=600)
@on(TWO_AND_DEVICE)
def a_silent_device_is_named(c):
    healthy(c, (1, 2))
    for fault, repair in ((('kill', 1, 'qdevice'), ('start', 1, 'qdevice')),
                          (('cut', 1, 'device'), ('heal',))):
        c.script(*fault)
        for node in (1, 2):
            names(c, node, 'the quorum device does not vote for node 1 (node1)')
            eq('does not vote for node 1' in c.coterie(node, 'status', check=False).stdout, True)
        c.script(*repair)
        healthy(c, (1, 2))
