"""The guide: changing the cluster. See operations.py."""
import json

from hosts import TREE
from manual import follows
from network import CONF
from procedures_setup import read, spoils
from roots import test


def running(node, key):
    return node.run('corosync-cmapctl -g ' + key).split('= ')[1].strip()


def with_totem(node, line):
    key = line.partition(':')[0]
    return node.edit(CONF, r'(?s)totem {\n(?: *%s:.*?\n)?' % key, 'totem {\n    %s\n' % line)


def wait_alone(node):
    node.wait(lambda s: len(s['members']) == 1 and s['cluster']['votes'] == 1)


def check_retired(node):
    """Across a reboot, and also if another unit starts coterie.service."""
    node.shut_down()
    node.boot()
    assert node.run('systemctl is-enabled coterie corosync', 1) == 'disabled\n' * 2
    assert node.run('systemctl is-active coterie corosync', 3) == 'inactive\n' * 2
    node.run('coterie check /var/lib/coterie/tree.db.removed.*/tree.db')
    node.run('systemctl start coterie')
    assert 'precious' not in node.run('cat %s/kept' % TREE, 1)
    node.run('systemctl stop coterie; rm -r /var/lib/coterie/tree.db.removed.*')


def add(member, node):
    return member.run('coterie cluster add %s.example.org' % node.name)


@test
@follows(('Change corosync.conf', 2), ('Change what corosync cannot reload', 1))
def change_corosync_conf(cluster, page, restarting):
    nodes = one, two, three = list(cluster.nodes.values())
    page.run(1, two, FILE=with_totem(two, 'token: 2000'))
    assert [running(node, 'totem.token') for node in nodes] == ['2000'] * 3
    page.run(2, *nodes, FILE=with_totem(one, 'token: 2500'))
    assert [running(node, 'totem.token') for node in nodes] == ['2500'] * 3
    three.run('ip address add 10.79.0.33/24 dev eth0')
    for old, new in ((three.address, '10.79.0.33'), ('10.79.0.33', three.address)):
        restarting.run(1, *nodes, FILE=one.edit(CONF, old + '\n', new + '\n'))
        for node in nodes:
            node.wait_writable(3)
        assert running(three, 'nodelist.node.2.ring0_addr') == new
    return nodes


@test
@follows(('Change corosync.conf', 2))
def a_node_misses_a_change(cluster, page):
    nodes = one, two, three = list(cluster.nodes.values())
    two.run('hostname one')  # while its daemon runs
    assert 'would start as node 1' in page.run(1, one, FILE=CONF, status=1)
    two.run('hostname two')
    three.shut_down()
    one.wait_writable(2)
    assert 'misses this change' in page.run(1, one, FILE=one.edit(CONF, r'\Z', '# changed\n'))
    three.boot()
    three.run('while ! systemctl -q is-failed corosync; do sleep 0.3; done')
    findings = json.loads(one.run('coterie doctor --json', None))
    remedy, = [f['remedy'] for f in findings if 'has missed config_version' in str(f)]
    one.run(remedy)
    return nodes


@test
@follows(('Remove a node', 1))
def remove_nodes_down_to_one(cluster, page):
    nodes = one, two, three = list(cluster.nodes.values())
    assert 'run this on another one' in page.run(1, one, NODE='one', status=1)
    three.run('systemctl enable coterie@other')
    said = page.run(1, one, NODE='three')
    assert '(three): coterie.service and' in said and '(three) from the cluster' in said, said
    assert 'coterie@other.service is still enabled' in said, said
    three.run('systemctl disable coterie@other')
    assert '(one) from the cluster' in page.run(1, two, NODE=str(one.status()['cluster']['node']))
    two.run('echo alone >%s/new' % TREE)
    for node in (one, three):
        check_retired(node)
    for node in (one, three):
        add(two, node)
    assert read(three, 'new') == 'alone\n'
    return nodes


@test
@follows(('Remove a node', 1), ('A node that ssh does not reach', 2))
def remove_nodes_without_ssh(cluster, page, unreached):
    nodes = one, two, three = list(cluster.nodes.values())
    assert 'has a quorum' in unreached.run(1, three, status=1)
    three.cut_power()
    one.wait_writable(2)
    assert 'first start or remove three' in page.run(1, one, NODE='two', status=1)
    said = page.run(1, one, NODE='three')
    assert '(three) was not retired' in said and 'from the cluster' in said, said
    three.boot()
    wait_alone(three)
    assert 'Read-only' in three.run('touch %s/stale' % TREE, 1)
    unreached.run(1, three)
    check_retired(three)
    add(one, three)

    two.run('systemctl stop ssh')
    assert 'still a member' in page.run(1, one, NODE='two', status=1)
    assert two.status()['writable']
    unreached.run(2, two)
    one.wait_writable(2)
    page.run(1, one, NODE='two')
    check_retired(two)
    add(one, two)
    return nodes


@test
@follows(('Remove a node', 1))
def remove_nodes_on_a_bad_day(cluster, page):
    """A daemon is paused; the command is killed; another machine has the node's address."""
    nodes = one, two, three = list(cluster.nodes.values())
    pid = three.status()['pid']
    three.run(f'kill -STOP {pid}; '
              f'until grep -q "^State:.T" /proc/{pid}/status; do sleep 0.05; done')
    assert 'retired node' in page.run(1, one, NODE='three')
    check_retired(three)
    add(one, three)

    one.run('coterie cluster remove three >/dev/null & '
            'until ssh %s test -e %s.removed -a ! -e %s; do sleep 0.05; done; kill -9 $! || true'
            % (three.address, CONF, CONF))
    one.wait_writable(2)
    said = page.run(1, one, NODE='three', status=None)  # the first run may have finished
    assert not one.status()['offline'], said
    check_retired(three)
    add(one, three)

    three.shut_down()
    one.wait_writable(2)
    two.run('ip address add %s/24 dev eth0' % three.address)
    one.run('ip neigh flush all')
    assert 'is not set up as that node' in page.run(1, one, NODE='three')
    assert two.run('systemctl is-active coterie') == 'active\n'
    two.run('ip address del %s/24 dev eth0' % three.address)
    (nodes[2],) = cluster.install('three')
    one.run('ip neigh flush all')
    add(one, nodes[2])
    return nodes


@test
@spoils
@follows(('Rename a node', 1))
def rename_a_node(cluster, page):
    nodes = one, two, _ = list(cluster.nodes.values())
    one.run('mkdir -p {0}/nodes/two; echo own >{0}/nodes/two/file'.format(TREE))
    page.run(1, one, NODE='two', NAME='second')
    two.wait(lambda s: 'second' in [member['name'] for member in s['members']])
    assert read(two, '.coterie/local/file') == read(one, 'nodes/second/file') == 'own\n'
    return nodes


@test
@spoils
@follows(('Replace a node', 1), ('Remove a node', 1))
def replace_nodes(cluster, page, removing):
    one = cluster.nodes['one']
    before = one.file(CONF).read_text()
    (two,) = cluster.install('two')
    one.wait_writable(2)
    page.run(1, one, HOST='two.example.org')
    assert one.file(CONF).read_text() == before
    (three,) = cluster.install('three', first_address=21)
    one.wait_writable(2)
    assert 'first run `coterie cluster remove' in page.run(1, one, HOST=three.address, status=1)
    removing.run(1, one, NODE='three')
    page.run(1, one, HOST='three.example.org')
    return [one, two, three]
