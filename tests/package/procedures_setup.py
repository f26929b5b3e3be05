"""The guide: setting up, settings and restarts. See operations.py."""
import re
import textwrap

from hosts import TREE
from manual import CLAIMS, DEVICE, follows
from network import CONF, SETTINGS
from roots import test

KEY = '/etc/corosync/authkey'
DB = '/var/lib/coterie/tree.db'
# The first two build and install, which package.build and package.install do.
ELSEWHERE = {'As Debian packages': 1, 'From the build directory': 1} | DEVICE
ELSEWHERE['If addresses have already changed'] = 1  # cluster.commands.new_addresses
ELSEWHERE['Direct port'] = 1  # package.boots
ELSEWHERE['The least wear'] = 1  # package.least_wear
ELSEWHERE['Go back to 0.10.0'] = 0  # cluster.restarts.upgrade_steps, with programs for packages
CLAIMS.update(ELSEWHERE)


def spoils(function):
    """Marks a test whose cluster differs too much from a new one to be used again."""
    function.spoils = True
    return function


def keep_something(node):
    node.wait_writable()
    node.run('echo precious >%s/kept; coterie sync' % TREE)


def read(node, name):
    return node.run('cat %s/%s' % (TREE, name))


def single_node(network):
    (one,) = network.install('one')
    one.run('echo "standalone = yes" >>%s; systemctl enable --now coterie' % SETTINGS)
    keep_something(one)
    return one


@test
@follows(('Set up a single node', 2), ('Without root', 0))
def set_up_a_single_node(blank, page, without_root):
    (one,) = blank.install('one')
    page.run(2, one)
    keep_something(one)
    one.run('coterie stop; echo "standalone = yes" >>' + SETTINGS)
    page.run_quoted(one, 'coteried --check-config')
    page.run(1, one)
    command = re.search(r'`(/usr/sbin/coteried .*?)`', without_root.text)[1]
    one.run('umount -l /dev/fuse; rm /dev/fuse; mknod -m 666 /dev/fuse c 10 229; useradd -m guest')
    assert one.run("su guest -c 'cd; export XDG_RUNTIME_DIR=~; mkdir tree; %s; echo mine >tree/f; "
                   "cat tree/f; coterie stop'" % command).startswith('mine\n')
    return [one]


def node_section(node, number):
    return '    node {\n        nodeid: %d\n        name: %s\n        ring0_addr: %s\n    }\n' % (
        number, node.name, node.address)


def copy_corosync_files(source, target):
    source.run('tar -c %s %s | ssh %s tar -x -C /' % (CONF, KEY, target.address))


@test
@spoils
@follows(('Without systemd', 2), ('Add a node', 0))
def make_a_cluster_by_hand(blank, page, adding):
    nodes = one, two, three = blank.install('one', 'two', 'three')
    head = textwrap.dedent(page.listing()).partition('nodelist')[0]
    container = 'system {\n    allow_knet_handle_fallback: yes\n}\n'
    one.write(CONF[1:], head + container + 'nodelist {\n%s%s}\n' % (node_section(one, 1),
                                                                    node_section(two, 2)))
    page.run_quoted(one, 'corosync-keygen')
    copy_corosync_files(one, two)
    for node in (one, two):
        node.run('systemctl restart corosync')
    page.run(1, one)
    page.run(2, one, two)
    one.wait_writable(2)
    assert page.run_quoted(one, 'coterie members').count('synced') == 2
    keep_something(one)

    edited = one.edit(CONF, r'}\n\Z', node_section(three, 3) + '}\n')
    one.run('coterie cluster conf apply ' + edited)
    copy_corosync_files(one, three)
    three.run('systemctl restart corosync')
    adding.run_quoted(three, 'coterie cluster join --db FILE', FILE=DB)
    page.run(2, three)
    for node in nodes:
        node.run('systemctl enable coterie')  # stands for whatever starts it at boot
    return nodes


@test
@follows(('Make a cluster', 1))
def make_a_cluster(blank, page):
    nodes = blank.install('one', 'two', 'three')
    assert 'the cluster has 3 nodes' in page.run(1, nodes[0])
    keep_something(nodes[0])
    return nodes


@test
@follows(('Restart', 1), ('Upgrade', 0), ('Feature levels', 1), ('After a crash', 1),
         ('Scrubs and repairs', 1))
def restart_and_crash(cluster, restart, upgrade, levels, crash, scrub):
    """package.rolling upgrades to other packages."""
    nodes = one, two, _ = list(cluster.nodes.values())
    for node in nodes:
        node.run('cp /usr/sbin/coteried new; mv new /usr/sbin/coteried')
        restart.run(1, node)
        assert node.run('readlink /proc/%d/exe' % node.status()['pid']) == '/usr/sbin/coteried\n'
        one.wait_writable(3)
    assert upgrade.run_quoted(two, 'coterie members').count('synced') == 3
    assert 'feature level' in levels.run(1, one)
    crashed = two.status()['pid']
    two.run('kill -ABRT %d' % crashed)
    two.wait(lambda s: s['pid'] != crashed and s['primary'])
    assert 'ABRT' in crash.run_quoted(two, 'coterie trace --crash')
    two.run('systemctl stop coterie')
    crash.run(1, two)
    two.run('systemctl start coterie')
    two.wait_writable(3)
    two.run('rm %s-content' % DB)
    assert 'repaired' in scrub.run(1, two)
    return nodes


@test
@follows(('Sync level', 1), ('Acknowledgement', 1), ('Temporary names', 1), ('Quotas', 1))
def choose_settings(cluster, level, acknowledgement, names, quotas):
    nodes = one, two, _ = list(cluster.nodes.values())
    level.run(1, one)
    assert one.run('coterie get sync_level') == 'file\n'
    acknowledgement.run(1, one)
    assert one.run('coterie get acknowledge') == 'local\n'
    assert two.run('coterie get acknowledge') == 'all\n'
    one.run('coterie set acknowledge=all')
    names.run(1, one)
    assert two.run('coterie get temp_names').strip() == ''
    quotas.run(1, one)
    assert two.run('coterie get user_inodes_max') == '10000\n'
    return nodes


@test
@spoils
@follows(('Move a database', 1))
def move_the_databases(cluster, page):
    nodes = list(cluster.nodes.values())
    for node in nodes:
        page.run(1, node)
        node.wait_writable(3)
        assert node.status()['database'] == '/srv/coterie/tree.db'
        assert not list(node.file('/var/lib/coterie').glob('tree.db*'))
    return nodes
