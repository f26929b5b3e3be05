"""The cluster log is one on all nodes; what nodes say of themselves is seen by all and gone with them; who set a setting is known everywhere."""
import json
import re
import time

from harness import eq, test

ALL = (1, 2, 3)
OPTIONS = ['--ack-timeout=60s']  # nobody is expelled only because the machine is slow


def entries(c, node, *words):
    return json.loads(c.coterie(node, 'log', '--json', *words).stdout)


def texts(c, node, tag=None):
    return [e['text'] for e in entries(c, node) if tag is None or e['tag'] == tag]



def keys(c, node):
    return {m['name']: {k['key']: k['value'] for k in m['keys'] if k['key'] != 'version'} for m in json.loads(c.coterie(node, 'node', 'get', '--json').stdout)}


@test(timeout=90)
def one_order(c):
    c.wait_primary(ALL, 30, synced=3)
    for i in range(10):
        for n in ALL:
            c.coterie(n, 'log', '--append', '--tag', 'order', 'message %d' % (i % 7))
    c.wait_equal()
    first = [(e['sequence'], e['node'], e['count'], e['text']) for e in entries(c, 1)]
    for n in ALL:
        eq([(e['sequence'], e['node'], e['count'], e['text']) for e in entries(c, n)], first)
    eq(len(texts(c, 1, 'order')), 21)  # counted per node
    eq(sorted({e['name'] for e in entries(c, 2)}), ['node1', 'node2', 'node3'])
    c.coterie(2, 'set', 'log_entries_max=1000')
    for n in ALL:
        changed = [s for s in json.loads(c.coterie(n, 'get', '--json').stdout) if s['name'] == 'log_entries_max'][0]['changed']
        eq((changed['node'], changed['name'], changed['program']), (2, 'node2', 'coterie'))


@test(timeout=60)
def seen_by_all(c):
    c.wait_primary(ALL, 30, synced=3)
    for n in ALL:  # or it writes in between what was changed before
        c.coterie(n, 'sync', '--checkpoint')
    before = {n: c.status(n)['counters'] for n in ALL}
    sequence = c.status(1)['sequence']
    for n in ALL:
        c.coterie(n, 'node', 'set', 'role', 'role-%d' % n)
        c.inside(n, 'sh', '-c', 'echo %d > /mnt/.coterie/self/load' % n)
    want = {'node%d' % n: {'role': 'role-%d' % n, 'load': '%d\n' % n} for n in ALL}
    for n in ALL:
        c.wait(lambda: keys(c, n) == want, 5, 'node %d sees all: %s' % (n, keys(c, n)))
        eq(c.inside(n, 'cat', '/mnt/.coterie/nodes/node2/role').stdout, 'role-2')
        eq(c.inside(n, 'sh', '-c', 'echo x > /mnt/.coterie/nodes/node%d/role' % (n % 3 + 1), check=False).returncode != 0, True)
    after = {n: c.status(n)['counters'] for n in ALL}
    for n in ALL:
        for name in ('log_bytes', 'content_bytes', 'home_bytes', 'operations'):
            eq(after[n][name], before[n][name], 'node %d: %s' % (n, name))
    eq(c.status(1)['sequence'], sequence)
    c.coterie(1, 'node', 'unset', 'load')
    c.wait(lambda: 'load' not in keys(c, 3)['node1'], 5, 'a key that was taken back is gone everywhere')


@test(timeout=90)
def gone_with_the_node(c):
    """A node that leaves takes its keys along; one that comes back has none, and gets everybody's; and the others have said who left."""
    c.wait_primary(ALL, 30, synced=3)
    c.coterie(3, 'node', 'set', 'role', 'third')
    c.coterie(1, 'node', 'set', 'role', 'first')
    c.wait(lambda: keys(c, 2).get('node3', {}).get('role') == 'third', 5, 'it is seen')
    c.coterie(3, 'stop')
    c.wait_primary((1, 2), 20, synced=2)
    c.wait(lambda: 'node3' not in keys(c, 2), 5, 'it is gone')
    eq(c.inside(2, 'ls', '/mnt/.coterie/nodes').stdout.split(), ['node1', 'node2'])
    for i in range(5):
        c.coterie(1, 'log', '--append', '--tag', 'alone', 'while it was away %d' % i)
    c.inside(3, 'sh', '-c', 'rm -rf /var/lib/coterie/tree.db*')
    c.script('start', 3, 'daemon')
    c.wait_primary(ALL, 30, synced=3)
    c.wait_equal()
    eq(entries(c, 3), entries(c, 1))
    eq(len(texts(c, 3, 'alone')), 5)
    c.wait(lambda: keys(c, 3).get('node1', {}).get('role') == 'first', 5, 'a newcomer is told')
    eq(keys(c, 1)['node3'], {})
    told = texts(c, 1, 'coteried')
    eq(len([x for x in told if 'node 3 (node3) left the cluster' in x]), 1, told)
    eq(len([x for x in told if x == 'node 3 (node3) joined the cluster']) >= 1, True, told)


@test(timeout=90)
def a_cut_off_node_says_so_later(c):
    c.wait_primary(ALL, 30, synced=3)
    c.script('partition', '1,2', '3')
    c.wait_not_primary(3, 20)
    c.wait_primary((1, 2), 20, synced=2)
    eq(c.coterie(3, 'log', '--append', 'nobody hears it', check=False).returncode, 4)
    c.coterie(1, 'log', '--append', '--tag', 'two', 'two go on')
    time.sleep(2)  # being away for less is not worth a line
    c.script('heal', 3)
    c.wait_primary(ALL, 30, synced=3)
    c.wait_equal()
    eq('two go on' in texts(c, 3), True)
    eq('nobody hears it' in texts(c, 3), False)
    c.wait(lambda: any(e['node'] == 3 and re.match('writable again after .* s; the reason .* was: .*quorum', e['text']) for e in entries(c, 1)), 5,
           'it tells, and why: %s' % texts(c, 1, 'coteried'))
