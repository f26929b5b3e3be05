"""Coterie on a ring that somebody else has set up, and that another program uses."""
import contextlib
import os
import tempfile
from collections.abc import Callable, Iterator
from pathlib import Path

from hosts import TREE
from network import FACTOR, NAMES, Network, Node, on_all
from roots import Tests, group_options, need_programs, run, test
from setup_cluster import CONF, SETTINGS
from units import wait

group_options(__name__, tier='full', steps=True, seconds=300)

RING = '''totem {
version: 2
cluster_name: theirs
token: 5000
crypto_cipher: aes256
crypto_hash: sha256
}
system {
sched_rr: no
allow_knet_handle_fallback: yes
}
quorum {
provider: corosync_votequorum
}
nodelist {
%s}
'''
NODE = 'node {\nnodeid: %d\nname: %s\nring0_addr: %s\n}\n'
# Any process group will do as the other user.
MANAGER = '''mkdir -p /run/manager/tree
             systemd-run -u manager -p Requires=corosync.service coteried --foreground \\
                 --group manager --corosync-conf= --run-dir /run/manager/run \\
                 --db /run/manager/db /run/manager/tree'''
STATE = '''systemctl show -p InvocationID,ActiveState,UnitFileState corosync manager
           stat -c '%n %i %z' /etc/corosync/*'''
# It has the name of a node, but is not in the ring.
NAMESAKE = '''read -r describe
              echo '{"reply": 1, "name": "three", "host": "three", "feature_level_max": 99}' '''
WARNING = 'other programs use corosync (process groups: manager)'


@contextlib.contextmanager
def undisturbed(*nodes: Node) -> Iterator[None]:
    before = [node.run(STATE) for node in nodes]
    yield
    assert [node.run(STATE) for node in nodes] == before


def says(node: Node, words: str, text: str, status: int = 0) -> None:
    said = node.run('coterie cluster ' + words, status)
    assert text in said, said


def declines(node: Node, words: str) -> None:
    said = node.run(f'echo n | script -qec "coterie cluster {words}" /dev/null', 1)
    assert WARNING in said and '[y/N]' in said, said


def refuses(node: Node, words: str) -> None:
    said = node.run('coterie cluster ' + words, 1)
    assert WARNING in said and f'to go on anyway: coterie cluster {words} --yes' in said, said


def await_output(node: Node, command: str, text: str) -> None:
    wait(lambda: text in node.run(command, None), 90 * FACTOR, lambda: node.run(command, None),
         pause=0.3)


def make_standalone(node: Node) -> None:
    node.run(f'echo "standalone = yes" >>{SETTINGS}; systemctl start coterie; echo x >{TREE}/kept')


def check_no_loss(node: Node) -> None:
    log = node.run('journalctl --sync; journalctl -u coterie')
    assert 'connected to corosync' in log and 'may have lost' not in log, log
    assert node.run(f'cat {TREE}/kept') == 'x\n'


@test
def a_standalone_tree_moves_onto_the_ring(one: Node, two: Node, three: Node) -> None:
    make_standalone(one)
    one.run(f'sed "/^version/a config_version: 9" {CONF} >{TREE}/corosync.conf')
    says(one, 'create --existing-ring', 'version above 9; nothing was changed', 1)
    one.run(f'rm {TREE}/corosync.conf')
    one.run(f'chown :70001 {TREE}/kept; chmod 640 {TREE}/kept')
    with undisturbed(one, two, three):
        says(one, 'create theirs', '--existing-ring', 1)
        says(one, 'create ours --existing-ring', 'is named "theirs"', 1)
        says(one, 'create --existing-ring', 'founded')
        says(one, 'create --existing-ring', 'nothing was changed')
        says(two, 'create --existing-ring', 'already runs on node 1', 1)
        for node, name in (one, 'dns'), (two, 'smtp'):
            node.run(f'groupadd -g 70001 {name}')
        says(one, 'add two --force', 'still without Coterie: three')
        three.run('groupadd -g 70001 smtp')
        said = one.run('coterie cluster add three', 1)
        assert 'gid 70001, which is dns on this node, smtp on three' in said, said
        assert 'to go on anyway: coterie cluster add three --force' in said, said
        three.run('systemctl is-active coterie', 3)
        three.run('groupmod -n dns smtp')
        says(one, 'add three', 'three is synced')
    for node in one, two, three:
        node.wait_writable(3)
        check_no_loss(node)


@test
def a_terminal_is_asked(one: Node, two: Node, three: Node) -> None:
    with undisturbed(one, two, three):
        declines(one, 'remove three')
        declines(three, 'retire --force')
        refuses(three, 'retire --force')


@test
def a_replaced_file_keeps_its_owner(one: Node, two: Node, _: Node) -> None:
    two.run(f'chown 7:8 {CONF}')
    says(one, 'conf apply', 'cannot keep its owner', 1)
    two.run(f'chown 0:8 {CONF}; chmod 640 {CONF}')
    says(one, 'conf apply', 'on 3 nodes')
    assert two.run(f'cmp {CONF} {TREE}/corosync.conf; stat -c %u:%g:%a {CONF}') == '0:8:640\n'


@test
def a_change_under_the_same_version_is_kept(_: Node, two: Node, __: Node) -> None:
    two.run(f'echo "# changed" >>{CONF}')
    with undisturbed(two):
        says(two, 'conf install', 'same config_version', 1)


@test
def only_coterie_leaves_a_node(one: Node, two: Node, three: Node) -> None:
    with undisturbed(one, two, three):
        says(one, 'remove three --keep-corosync', 'retired node 3')
        three.run('systemctl is-active coterie', 3)
        two.wait_writable(2)
        says(one, 'status', 'node 3 (three) is in the ring without a daemon')
        says(one, 'remove three --ssh false', 'still runs corosync', 1)
        one.write('root/namesake', NAMESAKE)
        says(one, 'add three --ssh "sh namesake"', 'this is another machine', 1)
        says(one, 'conf apply ' + one.edit(CONF, 'token: 5000', 'token: 6000'),
             'would keep its old corosync.conf', 1)
        says(one, 'remove two --keep-corosync', 'no quorum', 1)
        says(two, 'retire --keep-corosync', 'read-only', 1)


@test
def a_script_needs_yes(one: Node, two: Node, three: Node) -> None:
    with undisturbed(one, two, three):
        refuses(one, 'remove three')
    says(one, 'remove three --yes', 'removed node 3')
    with undisturbed(one, two, three):
        refuses(one, 'add three --address 10.79.0.3')
        says(one, 'add three --address 10.79.0.3 --dry-run', WARNING)
        declines(one, 'add three --address 10.79.0.3')
    two.run('systemctl stop corosync')
    one.wait(lambda status: not status['cluster']['quorate'])
    declines(one, 'force-quorum')
    refuses(one, 'force-quorum')
    assert not one.status()['cluster']['quorate']
    says(one, 'force-quorum --yes', 'this node is writable')
    assert one.status()['offline'] == [{'node': 2, 'name': 'two', 'votes': 1, 'witness': 'none',
                                        'vote_counts': False, 'has_directory': False}]


@test
def a_stopped_corosync_stays_stopped(one: Node, two: Node, _: Node) -> None:
    with undisturbed(two):
        says(one, 'add two', 'start corosync there first', 1)
        one.run(f'rm {TREE}/corosync.conf; sed -i "/nodeid: 2/a quorum_votes: 0" {CONF}')
        says(one, 'add two', 'start corosync there first', 1)
        says(two, 'create --existing-ring', 'corosync is not running', 1)
        one.run('systemctl stop manager')
        says(one, 'add two', 'start corosync there first', 1)
        assert '[y/N]' in two.run('echo n | script -qec "coterie cluster retire" /dev/null', 1)


@test
def coterie_leaves_a_node_whose_corosync_conf_is_gone(_: Node, two: Node, __: Node) -> None:
    two.run(f'rm {CONF}')
    says(two, 'retire --keep-corosync', 'retired this node')
    two.run('systemctl is-active coterie', 3)


@test
def create_needs_no_state_directory(_: Node, __: Node, three: Node) -> None:
    three.write('etc/systemd/system/corosync.service.d/state.conf',
                '[Service]\nStateDirectory=corosync\n')
    three.run('rm -r /var/lib/corosync; systemctl daemon-reload')
    make_standalone(three)
    says(three, f'create ours --address {three.address}', 'is writable')
    check_no_loss(three)


def main(tests: Tests, functions: list[Callable[..., None]], build: Path) -> None:
    need_programs('systemctl', 'nsenter', 'corosync', 'ssh', 'sshd', 'script')
    work = Path(tempfile.mkdtemp(prefix='coterie-test.'))
    run('mount', '-t', 'tmpfs', '-o', 'mode=755', 'coterie-test', work)
    net = Network(work, build)
    try:
        nodes = [Node(net, name, f'10.79.0.{i}') for i, name in enumerate(NAMES[:3], 1)]
        net.nodes = {node.name: node for node in nodes}
        listed = ''.join(NODE % (i, n.name, n.name) for i, n in enumerate(nodes, 1))
        key = os.urandom(128).hex()
        for node in nodes:
            node.write(CONF[1:], RING % listed)
            node.write('etc/corosync/authkey', key)
            node.write('etc/hosts', ''.join(f'{n.address} {n.name}\n' for n in nodes))
            node.systemctl('disable', 'corosync')
        on_all(Node.boot, nodes)
        on_all(lambda node: node.run('rm -f /run/nologin; systemctl start corosync ssh || '
                                     '! journalctl -u corosync -u ssh'), nodes)
        nodes[0].run(MANAGER)
        for node in nodes:
            await_output(node, 'corosync-cpgtool', 'manager')
        if not all(tests.run(function, *nodes) for function in functions):
            for node in nodes:
                print(node.run('journalctl -n 30 -u coterie -u manager', None))
    finally:
        net.clear()
        run('umount', '-l', work)
        work.rmdir()
