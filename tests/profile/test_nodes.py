"""Adding, reinstalling and separating nodes, in the steps that pvecm takes."""
import errno
import os
import signal

import daemon
from harness import eq, fails, test
from hosts import DATABASE, PATIENCE, Host, Network, corosync_conf, wait_until
from pvecm import HOST_CONF, add, create, end, mark, printed, set_nodes, switch


def goes_on_beside(member, host):
    def goes_on():
        status = member.status()
        return (status['primary'] and status['cluster']['weak_quorum'].startswith('new node')
                and [n['name'] for n in status['offline'] if n.get('new_pmxcfs')] == [host.name])
    wait_until(goes_on, PATIENCE, '%s goes on beside %s' % (member.name, host.name))
    member.wait_quorate()
    member.write('user.cfg', 'beside ' + host.name)


def stops_beside(member, host):
    wait_until(lambda: 'pmxcfs runs on node %d' % host.number in member.status()['reason'],
               PATIENCE, '%s stops beside %s' % (member.name, host.name))
    fails(errno.EACCES, member.write, 'user.cfg', 'refused')


@test(timeout=600)
def only_a_node_that_has_had_the_tree_stops_the_others(t):
    alder, birch, cedar = Network(t.dir).hosts
    create(alder)
    add(alder, birch)
    pmxcfs = birch.imitate_pmxcfs()
    goes_on_beside(alder, birch)  # which takes the new node's vote
    for command in 'status', 'doctor':
        text = printed(alder, command)
        for part in '(birch)', 'new and still runs pmxcfs', 'enable --now coterie-pmxcfs':
            eq(part in text, True, text)
    alder.stop()
    alder.start()
    goes_on_beside(alder, birch)
    end(pmxcfs)
    switch(alder, birch)

    add(alder, cedar)
    switch(alder, cedar)
    cedar.write('nodes/cedar/qemu-server/100.conf', 'name: guest\n')
    cedar.stop()
    pmxcfs = cedar.imitate_pmxcfs()
    birch.coterie('restart')
    for member in alder, birch:
        stops_beside(member, cedar)
    end(pmxcfs)

    # It is reinstalled under its old name, and then removed while it runs.
    cedar.stop_corosync()
    alder.wait_quorate()
    logged = len(alder.log())
    set_nodes(alder, 2)
    add(alder, cedar)
    pmxcfs = cedar.imitate_pmxcfs()
    birch.coterie('restart')
    for member in alder, birch:
        goes_on_beside(member, cedar)
    set_nodes(alder, 2)
    wait_until(lambda: alder.status()['cluster']['votes'] == 2, PATIENCE, 'cedar has left')
    alder.write('user.cfg', 'removed')
    eq('refuses writes' in alder.log()[logged:], False, alder.log()[logged:])
    end(pmxcfs)
    for member in alder, birch:
        member.stop()


@test(timeout=600)
def a_directory_that_another_node_makes_leaves_a_node_new(t):
    alder, birch = Network(t.dir, 2).hosts
    create(alder)
    set_nodes(alder, 2)
    wait_until(mark(alder, birch).exists, PATIENCE, 'the mark, without a directory from pvecm')
    birch.path(HOST_CONF).write_text(alder.path(HOST_CONF).read_text())
    birch.start_corosync()
    pmxcfs = birch.imitate_pmxcfs()
    goes_on_beside(alder, birch)
    (alder.tree / 'nodes/birch').rename(alder.tree / 'removed')
    alder.stop()
    alder.start()
    goes_on_beside(alder, birch)
    (alder.tree / 'nodes/birch/qemu-server').mkdir(parents=True)
    wait_until(mark(alder, birch).exists, PATIENCE, 'the mark')
    goes_on_beside(alder, birch)
    end(pmxcfs)
    alder.stop()


@test(timeout=600)
def a_copy_from_before_the_cluster_separates_nobody(t):
    alder, birch = Network(t.dir, 2).hosts
    birch.start()
    birch.write('user.cfg', 'before')
    birch.stop()
    birch.run('mv', DATABASE, '/run/before.db')
    create(alder)
    alder.write('user.cfg', 'cluster')
    add(alder, birch)
    switch(alder, birch)
    birch.stop()
    for wanted in ('cluster', 'cluster'), ('standalone', 'before'):
        birch.run('cp', '/run/before.db', DATABASE)
        birch.start()
        birch.wait_quorate()
        eq((birch.status()['mode'], (birch.tree / 'user.cfg').read_text()), wanted)
        birch.stop()
        birch.path(HOST_CONF).unlink(missing_ok=True)
    alder.stop()


@test(timeout=600)
def a_new_node_can_get_an_old_copy_from_another_pmxcfs(t):
    alder, birch, cedar = Network(t.dir).hosts
    create(alder)
    add(alder, birch)
    switch(alder, birch)
    add(alder, cedar)
    new = cedar.imitate_pmxcfs()
    goes_on_beside(alder, cedar)
    alder.coterie('export', 'pmxcfs', '/run/exported.db')
    birch.stop()
    goes_on_beside(alder, cedar)
    old = birch.imitate_pmxcfs()
    stops_beside(alder, birch)
    end(old)
    birch.start()
    for member in alder, birch:
        stops_beside(member, cedar)

    # The same holds if the whole cluster has gone back to pmxcfs meanwhile.
    for member in alder, birch:
        member.stop()
        member.run('sh', '-c', 'rm -r %s*' % DATABASE)
    alder.coterie('import', 'pmxcfs', '/run/exported.db', '--db', DATABASE)
    alder.coterie('cluster', 'init', '--db', DATABASE)
    alder.start()
    eq(mark(alder, cedar).exists(), True)
    stops_beside(alder, cedar)
    end(new)
    alder.stop()


@test(timeout=600, programs=('killall', 'pidof'))
def a_node_is_separated_and_the_other_expects_one_vote(t):
    alder, birch = Network(t.dir, 2).hosts
    create(alder)
    add(alder, birch)
    switch(alder, birch)
    alder.stop(signal.SIGKILL)  # killall would reach it too
    birch.stop()
    birch.stop_corosync()
    birch.start('-l')
    birch.coterie('restart')
    wait_until(lambda: birch.run('pidof', 'pmxcfs').stdout.split() == [str(birch.pid())],
               PATIENCE, 'pidof finds only the daemon')
    eq(str(birch.pid()) in birch.run('pidof', 'coteried-pmxcfs').stdout.split(), True)
    eq('/coteried-pmxcfs\0-l' in birch.path('/proc/%d/cmdline' % birch.pid()).read_text(), True)
    birch.run('sh', '-ec', 'rm -r /etc/pve/corosync.conf /etc/corosync/*; '
              'killall pmxcfs; $0', daemon.BIN / 'coteried-pmxcfs')
    birch.write('user.cfg', 'separated')
    eq((birch.status()['mode'], sorted(os.listdir(birch.tree / 'nodes'))),
       ('standalone', ['alder', 'birch']))

    alder.start()
    wait_until(lambda: alder.status()['cluster']['votes'] == 1, PATIENCE, 'alder is alone')
    eq(alder.is_quorate(), False)
    alder.run('corosync-quorumtool', '-e', '1')
    alder.wait_quorate()
    set_nodes(alder, 1)
    alder.write('user.cfg', 'alone')
    for host in alder, birch:
        host.stop()


@test
def corosync_has_reloaded_when_pvecm_releases_its_lock(t):
    """`pvecm qdevice setup` then starts corosync-qdevice, which fails without its section."""
    host, = Network(t.dir, 1).hosts
    host.path('/etc/coterie/pmxcfs.conf').write_text('ack_timeout = 100s\n')  # bounds the wait
    create(host)
    lock = host.tree / 'priv/lock/file-corosync_conf'
    lock.mkdir(parents=True)
    host.write('corosync.conf', corosync_conf(2, 1))
    lock.rmdir()
    eq(host.run('corosync-cmapctl', '-g', 'totem.config_version').stdout.split()[-1], '2')
    host.stop()


@test
def remedies_name_the_unit_and_paths_of_the_profile(t):
    host = Host(t.dir)
    eq('(systemctl start coterie)' in printed(host, 'doctor'), True)
    host.start()
    text = printed(host, 'cluster', 'status')
    eq('`pvecm create NAME`' in text, True, text)
    host.stop()
    for command in 'status', 'doctor':
        text = printed(host, command)
        eq('systemctl start coterie-pmxcfs' in text, True, text)
        eq('pmxcfs' in printed(host, '--run-dir', '/run/other', command), False)
    eq([path in text for path in ('/etc/pve', 'pmxcfs.conf', 'coterie.conf')],
       [True, True, False], text)


@test(timeout=120)
def a_restart_of_corosync_costs_no_ha_lock(t):
    """The node admits that it has no quorum, while the renewal waits."""
    alder, birch = Network(t.dir, 2).hosts
    create(alder)
    add(alder, birch)
    switch(alder, birch)
    alder.coterie('set', 'read_only_grace=300s')
    lock = 'priv/lock/ha_agent_alder_lock'
    (alder.tree / lock).mkdir(parents=True)
    alder.stop_corosync()
    birch.stop_corosync()
    alder.start_corosync()
    alder.wait_quorate(False)
    eq((alder.status()['writable'], alder.members()['cluster']['quorate']), (False, 0))
    renewal = alder.spawn('perl', '-e', 'utime(0, time, shift) or die $!', '/etc/pve/' + lock)
    birch.start_corosync()
    eq((renewal.wait(), alder.is_quorate()), (0, True))
    fails(errno.EEXIST, os.mkdir, birch.tree / lock)
