"""What an administrator learns about votes, about a node that waits, and about conflict records."""
import json
import os
import shutil
import signal

import daemon
from faulty_cluster import DEVICE, READS, WAITS, WRITES, Cluster, Layout
from harness import eq, group_options, test
from hosts import DATABASE, PATIENCE, Network, corosync_conf, wait_until
from pvecm import HOST_CONF, mark, printed

group_options(__name__, seconds=150)

FORCE = '`coterie cluster force-quorum`'
FEW_VOTES = 'the online members do not have enough votes for a quorum'
NO_DAEMON = 'node %d (%s) is in the ring without a daemon'


def says(host, command, *parts):
    def lacking():
        text = printed(host, command)
        return [(part, text) for part in parts if part not in text]

    try:
        wait_until(lambda: not lacking(), PATIENCE, '%s on %s' % (command, host.name))
    except AssertionError:
        eq(lacking(), [])


def is_silent_about(host, word):
    for command in 'status', 'doctor':
        text = printed(host, command)
        assert word not in text, text


def doctor_exits(host, expected):
    """status succeeds in any case, and neither writes to standard error."""
    for command, code in ('status', 0), ('doctor', expected):
        done = host.coterie(command, check=False)
        eq((done.returncode, done.stderr), (code, ''), done.stdout)


def vote(host, other):
    """Whether the vote of `other` counts, and as what kind of witness."""
    entry, = [node for node in host.status()['offline'] if node['node'] == other.number]
    return entry['vote_counts'], entry['witness']


def looks_healthy(host, voter):
    says(host, 'status', 'state writable missing none voter node %d (%s) is in the ring without a '
         'daemon; its vote counts' % (voter.number, voter.name), 'advice nothing to do')
    findings = json.loads(host.coterie('doctor', '--json').stdout)
    eq([(finding['level'], 'its vote counts' in finding['finding']) for finding in findings
        if voter.name in finding['finding']], [('ok', True)], findings)
    eq(vote(host, voter), (True, 'voter'))
    doctor_exits(host, 0)


def gives_both_remedies(host, other):
    for command in 'status', 'doctor':
        says(host, command, 'its vote does not count, because it has a directory in /etc/pve/nodes',
             'if node %d (%s) is a Proxmox VE host, start coterie-pmxcfs.service there; only if it '
             'is meant to run nothing but corosync, remove /etc/pve/nodes/%s'
             % (other.number, other.name, other.name))
    eq(vote(host, other), (False, 'none'))


def waits(host, reason, others, can_force):
    """`reason` begins the text. The log and the errors of commands have the rest as well."""
    names = ', '.join('node %d (%s)' % (other.number, other.name) for other in others)
    says(host, 'status', 'read-only: ' + reason, names)
    status = host.status()
    eq((status['waiting_for'], status['force_quorum_helps']),
       ([other.number for other in others], can_force), status['reason'])
    refused = host.coterie('log', '--append', 'text', check=False)
    for text in status['full_reason'], printed(host, 'doctor'), refused.stderr:
        eq((reason in text, names in text, FORCE in text), (True, True, can_force), text)
    if not reason.startswith('waiting for'):  # the log has that reason with numbers only
        wait_until(lambda: any('waiting for ' + names in line and (FORCE in line) == can_force
                               for line in host.log().splitlines()), PATIENCE, 'the log')
    doctor_exits(host, 1)


def force(host):
    host.coterie('--timeout', 60, 'cluster', 'force-quorum', '--yes')
    eq((host.status()['waiting_for'], host.status()['force_quorum_helps']), ([], False))


@test(timeout=600)
def a_voter_counts_only_without_a_directory(t):
    cluster = Cluster(t.dir, Layout((1, 1, 1), voter=True))
    alder, birch, cedar = cluster.nodes
    directory = alder.tree / 'nodes/cedar'
    looks_healthy(alder, cedar)

    (directory / 'qemu-server').mkdir(parents=True)
    gives_both_remedies(alder, cedar)
    doctor_exits(alder, 0)
    mark(alder, cedar).touch()
    os.utime(mark(alder, cedar), ns=(1, 1))
    looks_healthy(alder, cedar)
    os.utime(mark(alder, cedar), (1, 1))  # pmxcfs keeps whole seconds
    gives_both_remedies(alder, cedar)

    cluster.stop(birch)
    cluster.cut_power(birch)
    eq(cluster.outcome(alder, READS), READS)
    waits(alder, FEW_VOTES, [birch, cedar], True)
    says(alder, 'status', 'remove /etc/pve/nodes/cedar once this node is writable')
    is_silent_about(alder, '/etc/pve/nodes/birch')
    force(alder)
    says(alder, 'status', 'its vote counts only while the quorum is forced',
         'remove /etc/pve/nodes/cedar')
    shutil.rmtree(directory)
    says(alder, 'status', 'node 2 (birch) is offline; its vote does not count',
         'voter ' + NO_DAEMON % (3, 'cedar'))
    cluster.boot(birch)
    cluster.converge()
    looks_healthy(alder, cedar)

    cluster.cut_power(cedar)
    says(alder, 'status', 'missing node 3 (cedar) is offline; its vote does not count')
    says(alder, 'doctor', 'its corosync cannot be reached; its vote does not count')
    eq(vote(alder, cedar), (False, 'voter'))
    doctor_exits(alder, 0)


@test(timeout=600)
def a_host_that_boots_alone_does_not_wait_for_the_voter(t):
    cluster = Cluster(t.dir, Layout((1, 1, 1), voter=True))
    alder, birch, cedar = cluster.nodes
    cluster.flush()
    cluster.cut_power(alder, birch)
    cluster.boot(alder)
    eq(cluster.outcome(alder, READS), READS)
    waits(alder, 'waiting for node 2 (birch), which may have newer changes', [birch], True)
    is_silent_about(alder, 'remove /etc/pve')
    says(alder, 'doctor', 'start the nodes that this one is waiting for')
    force(alder)


def partner_counts(t, layout):
    cluster = Cluster(t.dir, layout)
    alder, birch = cluster.nodes
    is_silent_about(alder, 'its vote')
    cluster.stop(birch)
    says(alder, 'status', NO_DAEMON % (2, 'birch') + '; its vote counts',
         'start coterie-pmxcfs.service')
    says(alder, 'doctor', 'has not joined; its vote counts', 'start coterie-pmxcfs.service')
    eq(cluster.outcome(alder, WRITES), WRITES)
    eq(vote(alder, birch), (True, 'partner'))
    is_silent_about(alder, '/etc/pve/nodes')
    is_silent_about(alder, 'force-quorum')
    doctor_exits(alder, 0)
    cluster.cut_power(birch)
    says(alder, 'status', 'node 2 (birch) is offline; its vote does not count')
    return cluster


@test(timeout=600)
def the_partner_of_a_pair_counts_while_it_is_in_the_ring(t):
    cluster = partner_counts(t, Layout((1, 1)))
    alder, birch = cluster.nodes
    eq(cluster.outcome(alder, READS), READS)
    waits(alder, 'no quorum', [birch], True)
    force(alder)


@test(timeout=600)
def a_quorum_device_is_no_missing_node(t):
    cluster = partner_counts(t, Layout((1, 1), DEVICE))
    alder, birch = cluster.nodes
    eq(cluster.outcome(alder, WRITES), WRITES)
    eq([node['name'] for node in alder.status()['offline']], [birch.name])
    is_silent_about(alder, 'force-quorum')
    doctor_exits(alder, 0)


@test(timeout=600)
def a_host_of_three_counts_only_with_its_daemon(t):
    cluster = Cluster(t.dir, Layout((1, 1, 1)))
    alder, birch, cedar = cluster.nodes
    cluster.stop(cedar)
    gives_both_remedies(alder, cedar)
    eq(cluster.outcome(alder, WRITES), WRITES)
    is_silent_about(alder, 'force-quorum')
    doctor_exits(alder, 0)
    cluster.stop(birch)
    waits(alder, FEW_VOTES, [birch, cedar], True)
    cluster.start(birch)
    cluster.start(cedar)
    cluster.converge()

    cluster.flush()
    cluster.cut_power(*cluster.nodes)
    cluster.boot(alder, birch)
    eq(cluster.outcome(alder, WAITS), WAITS)
    waits(alder, 'too many members may have lost acknowledged writes: waiting for the other nodes',
          [cedar], True)
    force(alder)


@test(timeout=600)
def forcing_one_member_helps_all_that_lack_a_daemon(t):
    cluster = Cluster(t.dir, Layout((1, 1, 3)))
    alder, birch, cedar = cluster.nodes
    cluster.stop(cedar)
    waits(alder, FEW_VOTES, [cedar], True)
    force(alder)
    eq(cluster.outcome(birch, WRITES), WRITES)


def start_ordinary(host):
    host.run('mkdir', '-p', '/run/tree')
    process = host.spawn(daemon.BIN / 'coteried', '--foreground', '--ack-timeout=2s',
                         '--db=/var/lib/pve-cluster/tree.db', '/run/tree')
    wait_until(lambda: host.coterie('status', check=False).returncode == 0, PATIENCE, 'the daemon')
    return process


def ordinary_cluster(t):
    """Three nodes in a ring, of which the last has no daemon."""
    network = Network(t.dir)
    alder, birch, cedar = network.hosts
    for host in network.hosts:
        host.log = host.output.read_text  # in the foreground, the daemon has no log file
        host.path(HOST_CONF).write_text(corosync_conf(1))
        host.start_corosync()
    daemons = [start_ordinary(host) for host in network.hosts]
    alder.coterie('cluster', 'init', '--if-needed')
    wait_until(lambda: [m['synced'] for m in alder.status()['members']] == [True] * 3, PATIENCE,
               'all are synced')
    cedar.stop(pid=daemons[2].pid)
    return network.hosts, daemons


@test(timeout=600)
def the_ordinary_daemon_counts_only_daemons(t):
    (alder, birch, cedar), daemons = ordinary_cluster(t)
    says(alder, 'status', 'start coteried on the missing nodes',
         NO_DAEMON % (3, 'cedar') + '; its vote does not count until a daemon runs there')
    says(alder, 'doctor', 'its vote does not count until a daemon runs there', 'start coteried')
    eq(vote(alder, cedar), (False, 'none'))
    is_silent_about(alder, 'remove /')
    doctor_exits(alder, 0)

    # Forcing lowers the votes needed to a majority of the ring, of which one daemon has too few.
    birch.stop(pid=daemons[1].pid)
    waits(alder, FEW_VOTES, [birch, cedar], False)
    eq(alder.coterie('--timeout', 2, 'cluster', 'force-quorum', check=False).returncode, 4)
    birch.stop_corosync()
    cedar.stop_corosync()
    waits(alder, 'no quorum', [birch, cedar], True)
    force(alder)


@test(timeout=600)
def a_node_names_the_expelled_member_that_it_waits_for(t):
    (alder, birch, cedar), daemons = ordinary_cluster(t)
    daemons[2] = start_ordinary(cedar)
    cedar.coterie('status', '--wait', '2min')
    os.kill(daemons[1].pid, signal.SIGSTOP)
    alder.coterie('--timeout', 60, 'log', '--append', 'a write that waits for birch')
    says(alder, 'status', 'node 2 (birch) is expelled')
    is_silent_about(alder, 'force-quorum')
    cedar.stop(pid=daemons[2].pid)
    waits(alder, FEW_VOTES, [birch, cedar], False)


@test(timeout=600)
def a_node_without_a_tree_is_not_told_to_force(t):
    alder, birch = Network(t.dir, 2).hosts
    alder.path(HOST_CONF).write_text(corosync_conf(1, 2))
    alder.start()
    alder.start_corosync()
    waits(alder, "no quorum; this node is empty and waits for the cluster's tree", [birch], False)


def alarms(host):
    client = host.client()
    entries = [entry for entry in client.log() if 'conflict record' in entry['msg']]
    client.close()
    return [(entry['node'], entry['pri'], entry['msg']) for entry in entries]


def announced(host):
    log = json.loads(host.coterie('log', '--json').stdout)
    return [entry['text'] for entry in log if entry['tag'] == 'coteried-conflicts']


def lose_files(cluster, winner, loser, names):
    """What a member writes in local mode is discarded if the cluster has written meanwhile."""
    cluster.stop(loser)
    loser.start('-l')
    for name in names:
        loser.write(name, 'local')
    loser.stop()
    for _ in range(20):
        eq(cluster.outcome(winner, WRITES), WRITES)
    cluster.start(loser)


def holds(count):
    return ('node 3 holds %d conflict records: changes were discarded; run `coterie conflicts` on '
            'cedar' % count)


@test(timeout=600)
def each_alarm_makes_one_entry_in_the_cluster_log(t):
    cluster = Cluster(t.dir, Layout((1, 1, 1)))
    alder, birch, cedar = cluster.nodes

    def all_show(*counts):
        wait_until(lambda: announced(alder)[-1:] == [holds(counts[0])], PATIENCE, 'the alarm')
        for host in cluster.hosts:
            wait_until(lambda: len(alarms(host)) >= len(counts), PATIENCE, 'the entry')
            eq(alarms(host), [('cedar', 4, holds(count)) for count in counts])

    lose_files(cluster, alder, cedar, ['a', 'b', 'c'])
    cluster.converge()
    all_show(3)
    eq(holds(3) in (birch.tree / '.clusterlog').read_text(), True)

    cedar.coterie('restart')
    for host in cedar, alder:
        cluster.stop(host)
        cluster.start(host)
        cluster.converge()
    records = json.loads(cedar.coterie('conflicts', '--json').stdout)
    cedar.coterie('conflicts', 'drop', records[0]['id'])
    wait_until(lambda: announced(alder)[-1] == holds(2), PATIENCE, 'the lower count')

    # An entry for a restart or for the lower count would come before this one.
    lose_files(cluster, alder, cedar, ['d', 'e'])
    cluster.converge()
    all_show(4, 3)


@test(timeout=600)
def one_member_logs_for_a_node_that_cannot_save_its_records(t):
    cluster = Cluster(t.dir, Layout((1, 1, 1)))
    alder, birch, cedar = cluster.nodes
    obstacle = cedar.path(DATABASE + '-conflicts')
    obstacle.write_text('no directory')
    lose_files(cluster, alder, cedar, ['a', 'b'])
    wait_until(lambda: alarms(birch), PATIENCE, 'the entry')
    cluster.stop(cedar)
    cluster.start(cedar)
    says(cedar, 'status', 'config.db-conflicts')
    obstacle.unlink()
    cluster.converge()
    wait_until(lambda: len(alarms(birch)) > 1, PATIENCE, 'the entry for the saved records')
    eq(alarms(birch), [('cedar', 4, holds(2)),
                       ('alder', 4, 'node 3 holds 2 unsaved conflict records: it cannot save them '
                                    'and stays read-only; run `coterie status` on cedar')])
