"""All members show the same cluster, while nodes are added, away, misnamed or damaged."""
import errno
import os

import daemon
import releases
from harness import eq, fails, test
from hosts import DATABASE, PATIENCE, Network, corosync_conf, wait_until
from pvecm import HOST_CONF, add, create, end, mark, printed, set_nodes, switch


def cluster_of(t, count):
    hosts = Network(t.dir, count).hosts
    create(hosts[0])
    for host in hosts[1:]:
        add(hosts[0], host)
        switch(hosts[0], host)
    return hosts


def running_version(host):
    return int(host.run('corosync-cmapctl', '-g', 'totem.config_version').stdout.split()[-1])


def stop(*hosts):
    for host in hosts:
        host.stop()


@test(timeout=300)
def no_further_node_is_added_beside_one_that_runs_pmxcfs(t):
    alder, birch, cedar = Network(t.dir).hosts
    create(alder)
    add(alder, birch)
    pmxcfs = birch.imitate_pmxcfs()
    wait_until(lambda: 'adding a further node is refused' in printed(alder, 'status'), PATIENCE,
               'status names the limit')
    alder.wait_quorate()
    conf = alder.tree / 'corosync.conf'
    before = conf.read_text()
    alder.path('/run/three.conf').write_text(corosync_conf(3, 3))
    for command in ('cp /run/three.conf corosync.conf.new && mv corosync.conf.new corosync.conf',
                    'cp /run/three.conf conf.tmp.1 && mv conf.tmp.1 corosync.conf',
                    'cp /run/three.conf corosync.conf',
                    '$0 put /etc/pve/corosync.conf </run/three.conf'):
        done = alder.run('sh', '-c', 'cd /etc/pve && ' + command, daemon.BIN / 'coterie',
                         check=False)
        eq((done.returncode, os.strerror(errno.EBUSY) in done.stderr), (1, True), done.stderr)
        eq(conf.read_text(), before, command)
    eq(alder.log().count('refusing to add node 3 to corosync.conf: node 2 (birch) still runs'), 4)

    set_nodes(alder, 2)  # any other edit
    end(pmxcfs)
    switch(alder, birch)
    add(alder, cedar)
    switch(alder, cedar)
    wait_until(lambda: running_version(birch) == running_version(alder), PATIENCE, 'one version')
    stop(alder, birch, cedar)


@test(timeout=300)
def a_node_that_was_away_reloads_the_newer_corosync_conf(t):
    alder, birch = cluster_of(t, 2)
    for loses_database in False, True:  # it catches up by log, or takes the whole tree
        birch.stop()
        if loses_database:
            birch.run('sh', '-c', 'rm %s*' % DATABASE)
        alder.wait_quorate()
        wait_until(lambda: alder.status()['primary'], PATIENCE, 'alder goes on')
        set_nodes(alder, 2)
        eq(running_version(birch), running_version(alder) - 1)
        birch.start()
        wait_until(lambda: running_version(birch) == running_version(alder), PATIENCE, 'a reload')
        eq(birch.path(HOST_CONF).read_text(), alder.path(HOST_CONF).read_text())
    stop(alder, birch)


@test(timeout=300)
def what_the_profile_writes_shows_in_its_own_mount(t):
    alder, birch = Network(t.dir, 2).hosts
    create(alder)
    eq((mark(alder, birch).parent.exists(), os.listdir(alder.tree / 'nodes')), (False, ['alder']))
    set_nodes(alder, 2)
    wait_until(mark(alder, birch).exists, PATIENCE, 'the directory and its mark')
    eq(sorted(os.listdir(alder.tree / 'nodes')), ['alder', 'birch'])
    birch.path(HOST_CONF).write_text(alder.path(HOST_CONF).read_text())
    birch.start_corosync()
    switch(alder, birch)
    birch.write('nodes/birch/qemu-server/100.conf', 'name: guest\n')
    eq(os.listdir(alder.tree / 'nodes/birch'), ['qemu-server'])
    eq((alder.tree / 'nodes/birch/qemu-server/100.conf').read_text(), 'name: guest\n')
    stop(alder, birch)


@test(timeout=300)
def a_host_with_another_nodes_name_takes_nothing_from_it(t):
    alder, birch, cedar = cluster_of(t, 3)
    cedar.stop()
    cedar.run('hostname', 'birch')
    cedar.path('/etc/hosts').write_text('192.0.2.99 birch\n')
    cedar.start()

    def addresses(host):
        return [node.get('ip') for node in host.members()['nodelist'].values()]
    for host in alder, birch:
        wait_until(lambda h=host: '192.0.2.99' in addresses(h), PATIENCE, 'the new address')
        eq(addresses(host), ['192.0.2.1', '192.0.2.2', '192.0.2.99'])
    stop(alder, birch, cedar)


@test(timeout=600, programs=['sqlite3'])
def a_member_heals_whichever_table_is_damaged(t):
    alder, birch = cluster_of(t, 2)
    alder.write('storage.cfg', 'kept')
    birch.stop()

    def select(query):
        return birch.run('sqlite3', '-readonly', DATABASE, query).stdout.split()
    tables = select("SELECT name FROM sqlite_schema WHERE type = 'table'")
    size = int(*select('PRAGMA page_size'))
    eq('entries' in tables, True, tables)
    for table in tables:
        page = int(*select(f"SELECT rootpage FROM sqlite_schema WHERE name = '{table}'"))
        with open(birch.path(DATABASE), 'r+b') as file:
            os.pwrite(file.fileno(), bytes(size), (page - 1) * size)
        birch.start()
        eq(birch.status()['mode'], 'cluster', table)
        birch.wait_quorate()
        eq((birch.tree / 'storage.cfg').read_text(), 'kept', table)
        birch.stop()
    alder.stop()


@test(timeout=300)
def a_member_without_a_directory_is_not_taken_for_a_voter(t):
    alder, birch, cedar = cluster_of(t, 3)
    directory = alder.tree / 'nodes/cedar'
    directory.rename(alder.tree / 'removed')
    birch.stop()
    cedar.stop()
    wait_until(lambda: not alder.status()['primary'], PATIENCE, 'one of three daemons waits')
    alder.stop()
    for host in alder, birch:
        host.start()
    wait_until(directory.exists, PATIENCE, 'the members record that cedar has had the tree')
    birch.stop()
    wait_until(lambda: 'enough votes' in alder.status()['reason'], PATIENCE, 'alder waits')
    fails(errno.EACCES, alder.write, 'user.cfg', 'refused')
    alder.stop()


@test(timeout=600)
def a_pair_goes_on_beside_the_last_release_and_goes_back(t):
    old = releases.programs(daemon.BIN.parent) / 'coteried-pmxcfs'
    alder, birch = cluster_of(t, 2)

    def both_have(text):
        for host in alder, birch:
            wait_until(lambda h=host: h.status()['primary'], PATIENCE, 'both are members')
            eq((host.tree / 'user.cfg').read_text(), text)

    def alder_writes_alone(text):
        birch.stop()
        wait_until(lambda: alder.status()['primary'] and len(alder.status()['members']) == 1,
                   PATIENCE, 'alder goes on')
        alder.write('user.cfg', text)

    for text in 'beside the new release', 'beside the old one':
        alder_writes_alone(text)
        birch.run(old)
        both_have(text)
    alder_writes_alone('before going back')
    alder.stop()
    for host in birch, alder:
        host.run(old)
    both_have('before going back')
    stop(alder, birch)
