"""Which node may write alone, and whose tree survives when the sides meet again."""
import json
import time

from cluster import TWO_AND_DEVICE, TWO_NODE, on
from harness import group_options, test

group_options(__name__, seconds=140)

TOKEN_MS = 1000
DATA = '/var/lib/coterie'


def work(c, node, name):
    c.write(node, name, name)
    c.coterie(node, 'sync')


def wait_held(c, node, awaited):
    text = 'waiting for node %d (node%d)' % (awaited, awaited)
    c.wait(lambda: text in c.reason(node), 60, lambda: c.reason(node))
    assert 'coterie cluster force-quorum' in c.reason(node)
    assert c.is_refused(node)


def force(c, node, absent):
    out = c.coterie(node, '--timeout', 60, 'cluster', 'force-quorum').stdout
    assert 'without ' + absent in out and 'At risk' in out, out
    assert c.is_primary(node)


def all_have(c, name):
    nodes = range(1, c.count + 1)
    c.wait_primary(nodes, 90, c.count)
    for n in nodes:
        assert c.read(n, name) == name
        assert c.status(n)['conflicts']['records'] == 0


def restart_daemon(c, node):
    c.coterie(node, 'stop')
    c.boot(node)


@test(timeout=240)
@on(TWO_AND_DEVICE)
def with_a_device_only_the_last_writer_starts_alone(c):
    c.shutdown(2)
    c.wait_primary([1], 60, 1)
    c.shutdown(1)
    c.boot(1)
    c.wait_primary([1], 60, 1)
    work(c, 1, 'newest')
    c.shutdown(1)
    c.boot(2)
    c.wait(lambda: c.status(2)['state'] == 'holding', 60, lambda: c.reason(2))
    c.coterie(2, 'set', 'forgetful_wait=1s')
    time.sleep(1.5)
    wait_held(c, 2, 1)
    force(c, 2, 'node 1 (node1)')
    for _ in range(3):
        restart_daemon(c, 2)
        c.wait_primary([2], 60)
    c.boot(1)
    all_have(c, 'newest')


@test(timeout=240)
@on(TWO_AND_DEVICE)
def with_a_device_the_survivor_of_a_crash_goes_on(c):
    c.script('powercut', 1)
    c.wait_primary([2], 90, 1)
    work(c, 2, 'survivor')
    c.boot(1)
    all_have(c, 'survivor')


@test(timeout=240)
@on(TWO_AND_DEVICE)
def a_node_that_was_cut_off_waits_and_can_be_forced_without_the_device(c):
    c.script('partition', 1, 2)
    wait_held(c, 2, 1)
    c.wait_primary([1], 60, 1)
    c.shutdown(1)
    c.wait(lambda: c.status(2)['state'] == 'holding', 60, lambda: c.reason(2))
    c.inside(2, 'sh', '-c', 'kill $(cat /run/corosync-qdevice/corosync-qdevice.pid)')
    c.wait(lambda: not c.status(2)['cluster']['quorate'], 60, 'the device is gone')
    force(c, 2, 'node 1 (node1)')
    work(c, 2, 'without-device')
    c.script('heal')
    c.boot(1, 2)
    all_have(c, 'without-device')
    c.wait(lambda: c.status(2)['cluster']['votes_needed'] == 2, 30, 'the override has ended')


@test(timeout=240)
@on(TWO_NODE)
def a_stale_daemon_waits_although_corosync_is_quorate(c):
    c.coterie(2, 'stop')
    work(c, 1, 'newest')
    c.script('kill', 1, 'daemon')
    c.boot(2)
    wait_held(c, 2, 1)
    c.boot(1)
    all_have(c, 'newest')


@test(timeout=240)
@on(TWO_NODE)
def both_commands_override_wait_for_all(c):
    for name in 'force-quorum', 'quorumtool':
        c.shutdown(2, 1)
        c.boot(2)
        wait_held(c, 2, 1)
        if name == 'force-quorum':
            force(c, 2, 'node 1 (node1)')
        else:
            c.inside(2, 'corosync-quorumtool', '-e', 1)
            c.wait_primary([2], 60)
        work(c, 2, name)
        c.boot(1)
        all_have(c, name)


def rejoin_after_idling(c, by_force=False):
    """Nodes 1 and 2 reach a higher epoch than node 3 before they meet it."""
    c.script('partition', '1,2', 3)
    c.boot(1, 2)
    if by_force:
        c.wait(lambda: c.status(1)['state'] == 'holding', 60, lambda: c.reason(1))
        force(c, 1, 'node 3 (node3)')
    c.wait_primary([1, 2], 90, 2)
    while c.status(1)['adopted'] <= c.status(3)['adopted']:
        restart_daemon(c, 2)
        c.wait_primary([1, 2], 60, 2)
    c.script('heal')


@test(timeout=240)
def an_empty_cluster_joins_the_one_with_data(c):
    work(c, 3, 'data')
    c.shutdown(1, 2)
    for n in 1, 2:
        c.inside(n, 'sh', '-c', 'rm -r %s/tree.db*' % DATA)
    c.coterie(1, 'cluster', 'init', '--db', DATA + '/tree.db')
    rejoin_after_idling(c)
    all_have(c, 'data')


@test(timeout=240)
def work_under_a_forced_quorum_survives(c):
    assert not json.loads(c.coterie(3, 'cluster', 'force-quorum', '--json').stdout)['forced']
    for n in 1, 2:
        c.coterie(n, 'stop')
    c.wait(lambda: 'enough votes for a quorum' in c.reason(3), 60, lambda: c.reason(3))
    refused = c.coterie(3, '--timeout', 2, 'cluster', 'force-quorum', check=False).stderr
    assert 'start coteried or stop corosync' in refused, refused
    c.shutdown(1, 2)
    c.wait(lambda: c.status(3)['cluster']['votes'] == 1, 60, 'node 3 is alone')
    force(c, 3, 'node 1 (node1), node 2 (node2)')
    work(c, 3, 'forced')
    rejoin_after_idling(c)
    all_have(c, 'forced')


@test(timeout=240)
def a_majority_restored_from_old_copies_loses(c):
    for n in 1, 2:
        c.coterie(n, 'stop')
        c.inside(n, 'sh', '-c', 'cd %s && mkdir copy && cp -a tree.db* copy' % DATA)
        c.boot(n)
    c.wait_primary([1, 2, 3], 60, 3)
    work(c, 1, 'after-the-copy')
    c.shutdown(1, 2)
    restart_daemon(c, 3)
    for n in 1, 2:
        c.inside(n, 'sh', '-c', 'cd %s && mv copy/* .' % DATA)
    rejoin_after_idling(c, by_force=True)
    all_have(c, 'after-the-copy')
