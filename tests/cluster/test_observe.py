"""What a cluster tells of itself: where the time of an operation goes, clocks, views, what doctor finds."""
import json
import os
import struct

from harness import eq, test
from metrics import parse, pinned

ALL = (1, 2, 3)
OPTIONS = ['--ack-timeout=60s']  # nobody is expelled only because the machine is slow
PARTS = ('order', 'apply', 'disk', 'invalidate', 'acknowledge')


def parts(c, node):
    """Counts of the parts, and the operations applied."""
    s = c.status(node)
    counted = s['latency'].get('replication', {})
    return {**{p: counted.get(p, {'count': 0})['count'] for p in PARTS}, 'operations': s['counters']['operations']}


def between(before, after):
    return {k: after[k] - before[k] for k in after}


def said(c):
    """Views, and what was said in the cluster log: operations of the daemons' own."""
    return [(c.status(n)['adopted'], c.status(n)['counters']['view_changes']) for n in ALL], sum(e['count'] for e in json.loads(c.coterie(1, 'log', '--json').stdout))


def made(c, attempt):
    """What 20 operations of node 1 and 10 of node 2 added on each node, and whether they were alone."""
    c.wait_equal()
    own, before = said(c), {n: parts(c, n) for n in ALL}
    for i in range(20):
        os.mkdir(c.mnt(1) / ('one-%d-%d' % (attempt, i)))
    for i in range(10):
        os.mkdir(c.mnt(2) / ('two-%d-%d' % (attempt, i)))
    c.wait_equal()
    return {n: between(before[n], parts(c, n)) for n in ALL}, said(c) == own


@test(timeout=90)
def parts_are_counted(c):
    c.wait_primary(ALL, 30, synced=3)
    for n in ALL:
        os.mkdir(c.mnt(n) / ('seen-%d' % n))
    for attempt in range(10):
        added, alone = made(c, attempt)
        if alone:
            break
    eq(alone, True, 'once in %d times nothing else went on' % (attempt + 1))
    own = {1: 20, 2: 10, 3: 0}
    for n in ALL:
        d = added[n]
        eq((d['operations'], d['apply'], d['disk'], d['acknowledge']), (30, 30, 30, own[n]), 'node %d: %s' % (n, d))
        eq((d['invalidate'], d['order'] >= own[n]), (30, True), 'node %d: %s' % (n, d))
    latency = c.status(1)['latency']
    eq(sum(latency['replication'][p]['sum_us'] for p in ('order', 'acknowledge')) > 0, True, latency['replication'])
    eq(latency['request']['mkdir']['count'], 1 + 20 * (attempt + 1))


@test(timeout=60)
def every_metric_has_help_and_is_pinned(c):
    c.wait_primary(ALL, 30, synced=3)
    for n in ALL:
        os.mkdir(c.mnt(n) / ('documented-%d' % n))
    c.wait_equal()
    families, samples = parse(c.coterie(1, 'metrics').stdout)
    eq([n for n, f in families.items() if not f['help'].strip()], [], 'without help')
    rows = pinned('daemon', 'cluster')
    eq((sorted(set(families) - set(rows)), sorted(set(rows) - set(families))), ([], []))
    wrong = [(n, rows[n], f['type'], f['labels']) for n, f in families.items() if rows[n][0] != f['type'] or not f['labels'] <= set(rows[n][1])]
    eq(wrong, [])
    eq([samples['coterie_' + name] for name in ('cluster_connected', 'cluster_quorate', 'cluster_votes', 'cluster_votes_expected', 'members_synced')],
       [1, 1, 3, 3, 3])
    eq(samples['coterie_member_acked_sequence{node="2",name="node2"}'] > 0, True)


def findings(c, node):
    return {f['check']: (f['level'], f['finding']) for f in json.loads(c.coterie(node, 'doctor', '--json', check=False).stdout) if f['level'] != 'ok' or f['check'] != 'clock'}


def faults(c, node):
    return [f for f in json.loads(c.coterie(node, 'doctor', '--json', check=False).stdout) if f['level'] == 'fault']


@test(timeout=120)
def a_node_is_cut_off(c):
    c.wait_primary(ALL, 30, synced=3)
    eq([faults(c, n) for n in ALL], [[], [], []])
    c.wait(lambda: c.status(1) and [f['finding'] for f in json.loads(c.coterie(1, 'doctor', '--json').stdout) if f['check'] == 'versions'] ==
           ['all members run %s' % c.status(1)['version']], 10, 'all have told their version')
    before = {n: c.status(n)['latency'].get('view_change', {}).get('all', {'count': 0})['count'] for n in ALL}
    c.script('partition', '3', '1,2')
    c.wait_not_primary(3, 30)
    c.wait_primary((1, 2), 30, synced=2)
    eq([f['check'] for f in faults(c, 3)], ['writable', 'quorum'])
    eq(faults(c, 1), [])
    eq(findings(c, 1)['quorum'], ('advice', '2 of 3 votes present'))
    eq('coterie_cluster_quorate 0\n' in c.coterie(3, 'metrics').stdout, True)
    c.script('heal')
    c.wait_primary(ALL, 60, synced=3)
    for n in ALL:
        eq(c.status(n)['latency']['view_change']['all']['count'] > before[n], True, 'node %d' % n)
    eq('view: ring' in c.coterie(1, 'trace').stdout and 'quorum: ring' in c.coterie(1, 'trace').stdout, True)


def set_clock(c, node, seconds):
    (c.dir / ('node%d/clock' % node)).write_bytes(struct.pack('=q', seconds))


@test(timeout=120)
def another_nodes_clock_is_wrong(c):
    c.down()
    c.up(preload=True)
    c.wait_primary(ALL, 30, synced=3)
    for n in ALL:
        os.mkdir(c.mnt(n) / ('before-%d' % n))
    c.wait_equal()
    behind = {m['node']: m.get('clock_behind_ms') for m in c.status(1)['members']}
    eq((behind[1], abs(behind[2]) < 60000, abs(behind[3]) < 60000), (None, True, True), behind)
    set_clock(c, 2, 3600)
    os.mkdir(c.mnt(2) / 'later')
    c.wait_equal()
    behind = {m['node']: m.get('clock_behind_ms') for m in c.status(1)['members']}
    eq((abs(behind[2] + 3600000) < 60000, abs(behind[3]) < 60000), (True, True), behind)
    told = [f['finding'] for f in json.loads(c.coterie(1, 'doctor', '--json', check=False).stdout) if f['check'] == 'clock' and f['level'] == 'advice']
    eq(any('node 2' in what and 'ahead of' in what for what in told), True, told)
    set_clock(c, 2, 0)
    c.down()
    c.up()
