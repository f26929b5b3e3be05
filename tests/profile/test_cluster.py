"""The pmxcfs profile on several nodes, each with a corosync."""
import errno
import json
import os
import signal
import stat
import time
from concurrent.futures import ThreadPoolExecutor

import client
import recordings
from harness import eq, fails, test
from hosts import DATABASE, PATIENCE, Network, corosync_conf, wait_until

HOST_CONF = '/etc/corosync/corosync.conf'


def stop(hosts):
    for host in hosts:
        host.stop()


@test(timeout=400)
def the_recorded_exchanges_are_reproduced(t):
    network = Network(t.dir)
    alder, birch, cedar = network.start_from_sample()
    eq(recordings.replay(network.hosts, 'cluster'), 18)
    network.isolate(alder)
    alder.wait_quorate(False)
    wait_until(lambda: sum(n['online'] for n in alder.members()['nodelist'].values()) == 1,
               PATIENCE, 'the others are offline')
    eq(recordings.replay([alder], 'no-quorum'), 5)
    eq(stat.S_IMODE(os.lstat(alder.tree / 'local').st_mode), 0o555)
    fails(errno.EACCES, alder.write, 'user.cfg', 'x')
    fails(errno.EACCES, os.mkdir, alder.tree / 'priv/lock/mine')

    # What both sides did meanwhile is merged, and the counters show what alder has missed.
    a, b = alder.client(), birch.client()
    before = a.json(client.VERSIONS)
    wait_until(lambda: sum(m['synced'] for m in birch.status()['members']) == 2
               and birch.status()['primary'], PATIENCE, 'the others go on')
    birch.write('user.cfg', 'changed\n')
    birch.write('nodes/birch/lxc/5000.conf', 'hostname: new\n')
    a.set('kv/role', b'alone')
    b.set('tasklist', b'')
    a.ask(client.LOG, client.log_body(6, 'apart', 't', b'alder'))
    b.ask(client.LOG, client.log_body(6, 'apart', 't', b'birch'))
    network.reconnect(alder)
    network.wait_complete()
    for c in (a, b, cedar.client()):
        wait_until(lambda: c.get('kv/role', 'alder') == b'alone' and not c.get('tasklist', 'birch')
                   and len(c.log(user='apart')) >= 2, PATIENCE, 'status and log are merged')
        eq(sorted(entry['msg'] for entry in c.log(user='apart')), ['alder', 'birch'])
    after = a.json(client.VERSIONS)
    eq([after[key] > before[key] for key in ('user.cfg', 'vmlist', 'clinfo')], [True] * 3)
    eq(a.properties(5000, 'hostname'), {'5000': {'hostname': 'new'}})
    stop(network.hosts)


def increment(host, times):
    """As Proxmox VE does: the file is read only if its counter has moved."""
    c, lock, cached = host.client(), host.tree / 'priv/lock/file-jobs_cfg', (None, None)
    for _ in range(times):
        def take():
            try:
                return lock.mkdir() is None
            except FileExistsError:
                return False
        wait_until(take, PATIENCE, 'the lock')
        versions = c.json(client.VERSIONS)
        version = versions['starttime'], versions['jobs.cfg']
        if cached[0] != version:
            cached = version, int(c.ask(client.GET_FILE, b'jobs.cfg\0'))
        host.write('jobs.cfg', str(cached[1] + 1))
        lock.rmdir()
        time.sleep(0.01)  # lets another node have the lock


@test(timeout=400)
def counters_move_before_a_later_lock_is_granted(t):
    hosts = Network(t.dir).start_from_sample()
    hosts[0].write('jobs.cfg', '0')
    with ThreadPoolExecutor(3) as pool:
        list(pool.map(increment, hosts, [100] * 3))
    eq([(host.tree / 'jobs.cfg').read_text() for host in hosts], ['300'] * 3)
    stop(hosts)


@test(timeout=400)
def status_reaches_all_nodes_and_no_database(t):
    network = Network(t.dir)
    alder, birch, cedar = network.start_from_sample()
    for host in network.hosts:  # 10,000 RRD files would take 13 GB
        host.run('mount', '-t', 'tmpfs', '-o', 'ro', 'tmpfs', '/var/lib/rrdcached')
    a, large = alder.client(), b'unmistakable' + os.urandom(32768 - 12)
    metrics = {'pve-vm-9.0/%d' % n: '1:guest%d:running:0:1:2:3' % n for n in range(100, 10100)}
    sequence = alder.status()['sequence']
    a.set('tasklist', large)
    for key, value in metrics.items():
        a.set('rrd/' + key, value.encode() + b'\0')
    for n in range(300):
        a.set('kv/%d' % n, b'x' * 1000)

    def wait_for_all(host):
        c = host.client()
        wait_until(lambda: c.get('tasklist', 'alder') == large and c.metrics() == metrics
                   and len(c.json(client.VERSIONS)['kvstore']['alder']) == 301,
                   PATIENCE, '%s has the status of alder' % host.name)
    wait_for_all(birch)
    eq(alder.status()['sequence'], sequence)
    alder.coterie('restart')
    cedar.stop(signal.SIGKILL)
    cedar.start()
    network.wait_complete()
    wait_for_all(cedar)
    stop(network.hosts)
    for host in network.hosts:
        for path in host.path(DATABASE).parent.iterdir():
            eq(path.is_file() and large[:32] in path.read_bytes(), False, path.name)


def reloads(host):
    return host.output.read_text().count('Config reload requested')


def assert_no_tree(host):
    """What describes the tree fails. Proxmox VE can still wait for the quorum."""
    c = host.client()
    for name in ('.vmlist', '.version', 'user.cfg', 'local/qemu-server'):
        fails(errno.EIO, (host.tree / name).read_text)
    fails(errno.EIO, c.properties, 100, 'name')
    for request in ((client.VERSIONS,), (client.GUESTS,), (client.TOKEN, client.strings('a b')),
                    (client.GET_FILE, client.strings('user.cfg')),
                    (client.PROPERTY, bytes(4) + client.strings('name'))):
        eq(c.call(*request), (-errno.EIO, b''), request)
    eq((host.is_quorate(), host.members()['nodename'], c.json(client.MEMBERS)['nodename']),
       (False, host.name, host.name))


@test(timeout=400)
def a_cluster_is_founded_joined_and_reconfigured(t):
    """With the steps that Proxmox VE takes."""
    network = Network(t.dir, 2)
    alder, birch = network.hosts
    for host in network.hosts:
        host.start()
        host.write('origin', host.name)
    alder.write('corosync.conf', corosync_conf(1, 1))
    eq(alder.path(HOST_CONF).exists(), False, 'installed in local mode')
    alder.stop()
    alder.start()
    eq((alder.path(HOST_CONF).read_text(), alder.path(HOST_CONF).stat().st_mode & 0o777),
       (corosync_conf(1, 1), 0o644))
    alder.start_corosync()
    alder.wait_quorate()

    alder.write('corosync.conf', corosync_conf(2, 2))
    wait_until(lambda: alder.members()['cluster']['nodes'] == 2, PATIENCE, 'corosync reloads')
    birch.path(HOST_CONF).write_text(corosync_conf(2, 2))
    birch.stop()
    birch.path(DATABASE).unlink()
    birch.start()
    birch.stop()  # an empty node is still a new one
    birch.start()
    assert_no_tree(birch)
    birch.start_corosync()
    network.wait_complete()
    eq(birch.client().ask(client.GET_FILE, client.strings('origin')), b'alder')
    eq('version' in json.loads((birch.tree / '.vmlist').read_text()), True)
    eq((birch.tree / 'origin').read_text(), 'alder')
    eq(len(list(birch.path('/var/lib/pve-cluster/backup').glob('config-*.db-oplog'))), 1)

    unversioned = corosync_conf(9, 2).replace('config_version', '#')
    commented = corosync_conf(9, 2).replace('totem {\n', 'totem {\njoin: 50 # ms\n')
    for refused, text in enumerate((corosync_conf(1, 2), unversioned, 'totem {\n', commented), 1):
        birch.write('corosync.conf', text)
        for host in network.hosts:
            wait_until(lambda: host.log().count('corosync.conf is not installed') == refused,
                       PATIENCE, 'the refusal')
            eq(host.path(HOST_CONF).read_text(), corosync_conf(2, 2))
    birch.write('corosync.conf', corosync_conf(3, 2))
    for host in network.hosts:
        wait_until(lambda: host.members()['cluster']['version'] == 3, PATIENCE, 'version 3 runs')
        eq(host.path(HOST_CONF).read_text(), corosync_conf(3, 2))
    stop(network.hosts)
    eq(reloads(birch), 1, 'only the writing node reloads')


@test(timeout=400)
def a_new_database_imports_the_configuration_of_the_host(t):
    alder, = Network(t.dir, 1).hosts
    alder.path(HOST_CONF).write_text(corosync_conf(7, 1))
    alder.start()
    alder.start_corosync()
    alder.wait_quorate()
    eq((alder.tree / 'corosync.conf').read_text(), corosync_conf(7, 1))
    eq(alder.members()['cluster'], {'name': 'grove', 'version': 7, 'nodes': 1, 'quorate': 1})
    alder.stop()


@test(timeout=400)
def a_configuration_that_users_may_have_written_is_not_installed(t):
    alder, = Network(t.dir, 1).hosts
    alder.path(HOST_CONF).write_text(corosync_conf(7, 1))
    alder.start()
    alder.start_corosync()
    alder.wait_quorate()
    for version, modes, reason in ((8, ('file=0640', 'dir=0775'), 'may have moved it'),
                                   (9, ('file=0660', 'dir=0755'), 'may write to it')):
        (alder.tree / 'corosync.conf').unlink()
        alder.coterie('rule', 'add', 'pmxcfs', '--replace', '--fix', 'mode', '/', 'owner=0',
                      'group=33', *modes)
        alder.write('corosync.conf', corosync_conf(version, 1))
        wait_until(lambda: reason in alder.log(), PATIENCE, 'the refusal')
    alder.stop()
    eq(alder.path(HOST_CONF).read_text(), corosync_conf(7, 1))
