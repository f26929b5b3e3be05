"""Runs every command of docs/guide/pacemaker.md on a cluster that pcs has made."""
import contextlib
import tempfile
from collections.abc import Callable, Iterator
from pathlib import Path

import manual
import pacemaker
import servers
from examples import eventually
from hosts import TREE
from lock_holders import holders_go_on, slow_down
from network import Network, Node
from roots import Tests, group_options, need_programs, test

group_options(__name__, tier='nightly', steps=True, seconds=600)

PAGE = manual.sections((manual.GUIDE / 'pacemaker.md').read_text())
WITNESS = '''[Service]
ExecStartPre=sh -c 'echo start >>/root/nginx-events'
ExecStopPost=sh -c 'echo stop >>/root/nginx-events'
'''
STATE = '''cat /root/nginx-events
           systemctl show -p InvocationID,ActiveState,UnitFileState corosync pacemaker
           stat -c '%n %i %z' /etc/corosync/*'''
RELEASE = 'nginx/conf.d/release.conf'
LEFT = 'disconnected from corosync: corosync is shutting down'


def follow(heading: str, number: int, *nodes: Node) -> str:
    """Runs a block as one script, since it may have a here-document."""
    section = PAGE[heading]
    section.left.discard(number - 1)
    return ''.join(node.run('\n'.join(section.blocks[number - 1])) for node in nodes)


def watch(node: Node) -> None:
    node.write('etc/systemd/system/nginx.service.d/witness.conf', WITNESS)
    node.run('touch nginx-events; systemctl daemon-reload')


def active(net: Network) -> Node:
    """The only node that runs the resource, once Pacemaker has nothing left to do."""
    net.nodes['one'].run('crm_resource --wait')
    running = [node for node in net.nodes.values() if node.run('pgrep -x nginx', None)]
    assert len(running) == 1, [node.name for node in running]
    return running[0]


@contextlib.contextmanager
def undisturbed(net: Network, command: str = STATE) -> Iterator[None]:
    """Nothing starts or stops the resource, corosync or Pacemaker, or writes corosync's files."""
    def state() -> list[str]:
        return [active(net).name, *(node.run(command, None) for node in net.nodes.values())]

    before = state()
    yield
    assert state() == before, (before, state())


def release(net: Network, number: int) -> None:
    net.nodes['one'].run(f'''echo 'add_header X-Release {number};' >{TREE}/{RELEASE}
                             coterie service wait nginx''')
    check_serves(net, number)


def check_serves(net: Network, number: int) -> None:
    eventually(active(net), 'curl -sI http://localhost/', f'X-Release: {number}')


def move(net: Network, node: Node) -> None:
    if active(net) is not node:
        node.run(f'crm_resource -r web --move -N {node.name}')
        assert active(net) is node
        node.run('crm_resource -r web --clear')


@test
def coterie_is_set_up_beside_a_running_resource(net: Network, one: Node, *_: Node) -> None:
    one.run('pcs resource defaults update resource-stickiness=100')
    follow('A service that runs on one node', 1, one)
    move(net, net.nodes['two'])
    with undisturbed(net):
        assert '--existing-ring' in one.run('coterie cluster create example', 1)
        follow('Set up', 1, one)
        assert 'hello' in follow('Set up', 2, one)


@test
def the_daemon_returns_when_pacemaker_refuses_a_shutdown(net: Network, one: Node, *_: Node) -> None:
    one.wait(lambda s: sum(member['path'] == 'direct' for member in s['members']) == 2)
    with undisturbed(net), holders_go_on(list(net.nodes.values())):
        for _ in range(2):
            assert 'Could not shutdown' in one.run('corosync-cfgtool -H', None)
            one.wait_writable(3)
    assert one.run('journalctl -u coterie').count(LEFT) == 2


@test
def the_daemon_leaves_when_pcs_stops_a_node(_: Network, one: Node, two: Node, three: Node) -> None:
    with holders_go_on([one, two, three]):
        three.run('pcs cluster stop')
        slow_down(one, two)
        three.run('pcs cluster start')
    assert three.run('journalctl -u coterie').count(LEFT) == 1
    pacemaker.wait_online(three, 3)


@test
def only_the_active_node_reloads(net: Network, one: Node, *_: Node) -> None:
    with undisturbed(net):
        follow('A service that runs on one node', 2, one)
        assert 'standby' in follow('A service that runs on one node', 3, one)
        check_serves(net, 2)
        for text, cause in (('nonsense', 'check'), ('server { listen 22; }', 'refused the reload')):
            said = one.run(f'echo "{text}" >{TREE}/{RELEASE}; coterie service wait nginx', 1)
            assert cause in said, said
            for node in net.nodes.values():
                eventually(node, f'cat /etc/{RELEASE}', 'X-Release 2')
            check_serves(net, 2)
        active(net).run('coterie restart; systemctl restart coterie coterie-service')
        one.wait_writable(3)
        release(net, 3)


@test
def a_failed_unit_is_not_started_again(net: Network, one: Node, two: Node, _: Node) -> None:
    """Neither by the page's definition, nor by the example."""
    one.run('pcs resource meta web migration-threshold=1')
    two.run('systemctl kill -s KILL nginx')
    eventually(one, 'crm_resource -r web --locate | grep -v two', 'running on')
    with undisturbed(net):
        two.run('systemctl is-failed nginx')
        release(net, 4)
        two.run('''cd /etc/coterie/services.d
                   sed -i -E '/^(standby|reload)/d' nginx.conf
                   example=/usr/share/doc/coterie/examples/nginx.conf
                   grep -E '^(standby|reload)' $example >>nginx.conf
                   systemctl restart coterie-service''')
        one.run(f"echo 'add_header X-Release 5;' >{TREE}/{RELEASE}")
        assert 'two' in one.run('coterie service wait nginx', 1)  # a failed unit is not standby
        two.run('systemctl reset-failed nginx')
        eventually(one, 'coterie service wait nginx', 'is current')
        check_serves(net, 5)
    one.run('pcs resource cleanup web')


@test
def a_stopped_node_reads_and_catches_up(net: Network, one: Node, _: Node, three: Node) -> None:
    move(net, three)
    follow('Stop and start a node', 1, one)
    with undisturbed(net):
        release(net, 6)
        three.run('systemctl restart coterie')
        assert 'X-Release 5' in three.run(f'cat {TREE}/{RELEASE}')
        assert 'Read-only file system' in three.run(f'touch {TREE}/refused', 1)
    follow('Stop and start a node', 2, one)
    assert 'X-Release 6' in three.run(f'cat /etc/{RELEASE}')


@test
def the_whole_cluster_stops_and_starts(net: Network, one: Node, *_: Node) -> None:
    PAGE['Stop and start a node'].run_quoted(one, 'pcs cluster stop --all')
    assert 'Read-only file system' in one.run(f'cat {TREE}/greeting; touch {TREE}/refused', 1)
    one.run('pcs cluster start --all --wait')
    one.wait_writable(3)
    with undisturbed(net):
        release(net, 7)


@test
def a_node_is_added(net: Network, one: Node, *_: Node) -> None:
    four, = pacemaker.install(net, 'four')
    watch(four)
    one.run(f'pcs host auth four -u hacluster -p {pacemaker.PASSWORD}')
    one.run(f'useradd -r -u 701 dns; install -o dns -m 600 /dev/null {TREE}/key')
    four.run('useradd -r -u 701 smtp')
    PAGE['Add a node'].blocks[0][-1] += ' --yes'  # the reader answers on a terminal
    PAGE['Add a node'].blocks[0][-2] += ' || coterie cluster add four --force'
    with undisturbed(net, 'cat nginx-events'):
        said = follow('Add a node', 1, one)
        assert 'dns on this node, smtp on four' in said and 'nothing was changed' in said, said
        PAGE['Add a node'].run_quoted(one, 'pcs constraint delete web-not-on-four')
    assert 'smtp on four' in one.run('coterie doctor', 1)
    one.run(f'chown root {TREE}/key; coterie doctor')
    move(net, four)
    check_serves(net, 7)


@test
def the_active_node_is_removed(net: Network, one: Node, *_: Node) -> None:
    with undisturbed(net):
        follow('Remove a node', 1, one)
        one.wait_writable(3)
        net.nodes['four'].run('systemctl is-active coterie', 3)
        one.run('coterie service wait nginx')
    follow('Remove a node', 2, one)
    release(net, 8)
    net.lose('four')
    one.run('coterie doctor')


@test
def files_move_over_from_csync2(net: Network, *nodes: Node) -> None:
    one, two, three = nodes
    heading = 'Move over from csync2'
    for node in nodes:
        node.write('etc/csync2.cfg', 'nossl * *;\n' + PAGE[heading].listing())
        node.write('etc/csync2.key', 'k' * 64 + '\n')
        node.run('systemctl start csync2.socket; csync2 -cIr /')
    two.run('echo late >/var/www/html/late')
    one.run('touch /var/www/html/own.tmp')
    with undisturbed(net):
        for number, where in enumerate((nodes, nodes, [one], [one]), 1):
            follow(heading, number, *where)
    assert three.run(f'cat {TREE}/html/late /var/www/html/index.html') == 'late\nwelcome\n'
    assert [node.file('/var/www/html/own.tmp').exists() for node in nodes] == [True, False, False]
    assert three.run('csync2 -x; csync2 -L', None) == ''


@test
def every_block_was_run(*_: object) -> None:
    assert not [heading for heading, section in PAGE.items() if section.left]


@test
def corosync_may_run_as_another_user(net: Network, one: Node, _: Node, three: Node) -> None:
    three.run('''pcs cluster stop
                 useradd --system ring
                 chown -R ring /etc/corosync /var/lib/corosync /var/log/corosync
                 install -o ring /dev/null /run/corosync.pid''')
    three.write('etc/systemd/system/corosync.service.d/user.conf',
                '[Service]\nUser=ring\n'
                'AmbientCapabilities=CAP_NET_ADMIN CAP_SYS_NICE CAP_IPC_LOCK CAP_SYS_RESOURCE\n')
    # The unit's `corosync-cfgtool -H` runs as that user too, and corosync must admit it.
    three.write('etc/corosync/uidgid.d/ring', 'uidgid {\n    uid: ring\n}\n')
    three.run('systemctl daemon-reload; systemctl start corosync')
    remedy = 'CapabilityBoundingSet=CAP_DAC_OVERRIDE'
    eventually(three, 'coterie status', remedy)
    three.write('etc/systemd/system/coterie.service.d/override.conf', f'[Service]\n{remedy}\n')
    three.run('systemctl daemon-reload; systemctl restart coterie')
    three.wait_writable(3)
    before = three.run('journalctl -u coterie').count(LEFT)
    three.run('systemctl restart corosync')
    three.wait_writable(3)
    assert three.run('journalctl -u coterie').count(LEFT) == before + 1


def main(tests: Tests, functions: list[Callable[..., None]], build: Path) -> None:
    need_programs('systemctl', 'nsenter', 'corosync', 'ssh', 'sshd', 'apt-get', 'curl')
    with tempfile.TemporaryDirectory(prefix='coterie-test.') as work:
        servers.download(Path(work, 'packages'), pacemaker.PACKAGES)
        net = Network(Path(work), build)
        try:
            nodes = pacemaker.set_up(net)
            for node in nodes:
                watch(node)
            if not all(tests.run(function, net, *nodes) for function in functions):
                for node in net.nodes.values():
                    print(node.run("journalctl -n 30 -u 'coterie*' -u pacemaker", None))
        finally:
            net.clear()
