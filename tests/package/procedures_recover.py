"""The guide: lost nodes, lost files and damaged databases. See operations.py."""
import os

from hosts import TREE
from manual import follows
from network import CONF, SETTINGS
from procedures_change import add, wait_alone
from procedures_setup import DB, read, single_node, spoils
from roots import test

BACKUP = '/root/tree.backup'
ASIDE = ('Move the database aside', 1)


def take_backup(node):
    node.run('coterie backup --replace ' + BACKUP)
    return node.file(BACKUP).read_bytes()


def damage_a_file(node):
    """Leaves the daemon stopped."""
    content = os.urandom(65536)
    node.file('/root/victim').write_bytes(content)
    node.run('cp victim %s; systemctl stop coterie' % TREE)
    with open(node.file(DB + '-content'), 'r+b') as f:
        f.seek(f.read().index(content[30000:30064]))
        f.write(bytes(64))


def lose_all_but_one(network):
    one = network.nodes['one']
    network.lose(*(name for name in network.nodes if name != 'one'))
    wait_alone(one)
    return one


@test
@follows(('On a single node', 3), ('A standalone node', 1), ASIDE)
def mend_a_single_node(blank, damaged, restoring, aside):
    one = single_node(blank)
    take_backup(one)
    damage_a_file(one)
    assert 'victim' in damaged.run(1, one, status=1)
    assert 'victim' in damaged.run(2, one, status=6)
    aside.run(1, one)
    damaged.run(3, one)
    assert one.run('ls ' + TREE) == 'kept\n'
    one.run('rm %s/kept' % TREE)
    aside.run(1, one)
    restoring.run(1, one, FILE=BACKUP)
    return [one]


@test
@follows(('The majority is gone', 3))
def one_survivor_of_three(cluster, page):
    one = lose_all_but_one(cluster)
    page.run(1, one)
    one.run('echo later >%s/new' % TREE)
    two, three = cluster.install('two', 'three')
    assert 'still offline: three' in page.run(2, one, HOST='two.example.org')
    page.run(2, one, HOST='three.example.org')
    assert read(three, 'new') == 'later\n'
    return [one, two, three]


@test
@follows(('The majority is gone', 3))
def one_survivor_of_five(cluster, page):
    for node in cluster.install('four', 'five'):
        add(cluster.nodes['one'], node)
    one = lose_all_but_one(cluster)
    page.run(1, one)
    two, three = cluster.install('two', 'three')
    assert 'the quorum is still forced' in page.run(2, one, HOST='two.example.org')
    page.run(2, two, HOST='three.example.org')
    page.run(3, one, NODE='four five')
    return [one, two, three]


@test
@follows(('A whole cluster', 2), ASIDE)
def restore_a_whole_cluster(cluster, page, aside):
    nodes = one, two, _ = list(cluster.nodes.values())
    take_backup(two)
    one.run('rm %s/kept; coterie cluster conf apply --force' % TREE)
    aside.run(1, *nodes)
    page.run(1, two, FILE=BACKUP)
    page.run(2, *nodes)
    return nodes


@test
@follows(('One node of a cluster', 1), ('In a cluster', 0), ('If a repair fails', 0), ASIDE)
def mend_one_member(cluster, afresh, _healing, repair, aside):
    nodes = one, two, three = list(cluster.nodes.values())
    aside.run(1, one)
    afresh.run(1, one)
    one.wait_writable(3)
    damage_a_file(two)
    two.run('systemctl start coterie')
    two.wait_writable(3)
    two.run('cmp victim %s/victim; ls %s-aside/latest' % (TREE, DB))

    three.run('mount -t tmpfs -o ro broken /var/lib/coterie')
    repair.run_quoted(three, 'coterie scrub', status=1)
    one.run('echo meanwhile >%s/new' % TREE)
    take_backup(three)
    three.run('umount /var/lib/coterie')
    repair.run_quoted(three, 'coterie scrub')
    return nodes


@test
@follows(('Deleted or overwritten files', 1))
def undo_a_deletion(cluster, page):
    """The test cannot wait for ten minutes, so it names the moment by its position."""
    nodes = one, two, _ = list(cluster.nodes.values())
    one.run('mkdir -p {0}/app; echo good >{0}/app/config; coterie sync'.format(TREE))
    position = '%(epoch)d.%(sequence)d' % one.status()
    one.run('rm -r %s/app' % TREE)
    page.blocks[0] = [line.replace("'10m ago'", position) for line in page.blocks[0]]
    page.run(1, two)
    assert read(one, 'app/config') == 'good\n'
    return nodes


@test
@follows(('Conflicts', 1))
def resolve_conflicts(cluster, page):
    nodes = one, _, three = list(cluster.nodes.values())
    one.run('mkdir -p %s/app' % TREE)
    three.plug(False)
    wait_alone(three)
    three.run('coterie cluster force-quorum')
    one.wait_writable(2)
    for node in (one, three):
        node.run('cd %s/app; hostname | tee config >other' % TREE)
    three.plug(True)
    for node in nodes:
        node.wait_writable(3)
    winner = read(one, 'app/config')
    holder = three if winner == 'one\n' else one
    page.run(1, holder)
    assert (read(one, 'app/config'), read(one, 'app/other')) == (holder.name + '\n', winner)
    for node in nodes:
        node.run('coterie conflicts drop --all')
    return nodes


def run_standalone(node, name):
    node.run('echo "standalone = yes" >>%s; systemctl restart coterie' % SETTINGS)
    node.run('echo alone >%s/%s' % (TREE, name))


@test
@follows(('Rejoin the cluster', 2), ('Continue with its tree', 2), ASIDE)
def a_member_ran_standalone(cluster, rejoining, continuing, aside):
    nodes = one, two, three = list(cluster.nodes.values())
    run_standalone(three, 'first')
    rejoining.run_quoted(three, 'coterie dump tree.tar')
    aside.run(1, three)
    rejoining.run(1, three)
    three.wait_writable(3)
    rejoining.run(2, three)
    assert read(one, 'first') == 'alone\n'
    run_standalone(two, 'second')
    aside.run(1, one, three)
    continuing.run(1, two)
    continuing.run(2, one, three)
    one.wait_writable(3)
    assert read(one, 'second') == 'alone\n'
    return nodes


@test
@spoils
@follows(('All nodes are lost', 1))
def all_nodes_are_lost(cluster, page):
    """First at the same addresses, then at others."""
    for first_address in (1, 21):
        backup = take_backup(cluster.nodes['one'])
        cluster.clear()
        nodes = cluster.install('one', 'two', 'three', first_address=first_address)
        nodes[0].file(BACKUP).write_bytes(backup)
        assert 'described the previous cluster' in page.run(1, nodes[0], FILE=BACKUP)
        assert read(nodes[2], 'corosync.conf') == nodes[0].file(CONF).read_text()
    return nodes


@test
@spoils
@follows(('The majority is gone', 3))
def one_survivor_and_new_addresses(cluster, page):
    one = lose_all_but_one(cluster)
    assert 'force-quorum' in page.run(3, one, NODE='two three', status=4)
    page.run(1, one)
    two, three = cluster.install('two', 'three', first_address=21)
    said = page.run(2, one, HOST='two.example.org', status=1)
    assert '`coterie cluster remove two three`' in said, said
    page.run(3, one, NODE='two three')
    add(one, two)
    add(one, three)
    return [one, two, three]


@test
@spoils
@follows(('A node waits for another', 1), ('Change what corosync cannot reload', 1),
         ('Replace a node', 1))
def the_last_writer_of_two_is_lost(cluster, page, restarting, replacing):
    one, two, three = cluster.nodes.values()
    one.run('coterie cluster remove three')
    restarting.run(1, one, two, FILE=one.edit(CONF, 'quorum {\n', 'quorum {\n    two_node: 1\n'))
    one.wait_writable(2)
    one.shut_down()
    two.wait_writable(1)
    (two,) = cluster.install('two')
    one.boot()
    one.wait(lambda s: 'waiting for node' in s['reason'])
    page.run(1, one)
    replacing.run(1, one, HOST='two.example.org')
    add(one, three)
    return [one, two, three]
