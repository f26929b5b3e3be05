"""A pair gets a quorum device as the guide says, and then changes its nodes."""
import tempfile
from pathlib import Path

import manual
from hosts import TREE
from network import CONF, Network
from roots import group_options, need_programs, run, test

group_options(__name__, tier='full', steps=True, seconds=70)

ADDING, REMOVING = (manual.sections()[heading] for heading in manual.DEVICE)


def install(net, *names):
    for node in net.install(*names):
        node.run('rm -f /run/nologin; systemctl disable --now corosync-qdevice')


def machines(net):
    """The third is the device's server, until it becomes a node."""
    return [net.nodes[name] for name in ('one', 'two', 'three')]


def expect_votes(nodes, votes):
    for node in nodes:
        node.wait(lambda s: s['cluster']['votes'] == s['cluster']['votes_expected'] == votes
                  and not any(member['lacks_device_vote'] for member in s['members']))
        node.wait_writable(len(nodes))


def add_device(nodes, server):
    one = nodes[0]
    ADDING.run(1, one, NAME='example', SERVER=server.address,
               HOST=' '.join(node.address for node in nodes))
    section = manual.fill(ADDING.listing(), {'SERVER': server.address})
    ADDING.run(2, *nodes, FILE=one.edit(CONF, r'corosync_votequorum\n', r'\g<0>' + section))
    expect_votes(nodes, 3)


def remove_device(nodes):
    REMOVING.run(1, *nodes, FILE=nodes[0].edit(CONF, r'device \{[^}]*}\s*}', ''))
    expect_votes(nodes, len(nodes))
    for node in nodes:
        node.wait(lambda s: not s['cluster']['weak_quorum'])
        node.run('systemctl reset-failed')  # or a start within seconds is refused


@test
def the_guide_adds_a_device(net):
    one, two, server = machines(net)
    server.run('systemctl start corosync-qnetd')
    one.run('coterie cluster create example; coterie cluster add two.example.org')
    add_device([one, two], server)


@test
def add_and_remove_refuse_and_name_the_steps(net):
    one, two, three = nodes = machines(net)
    before = [node.file(CONF).read_text() for node in nodes]
    for command, cause in (('add three.example.org', '3 of 4 votes'),
                           ('add three.example.org --dry-run', '3 of 4 votes'),
                           ('remove two', 'whenever the quorum device is down')):
        said = one.run('coterie cluster ' + command, 1)
        assert cause in said and 'conf apply' in said and REMOVING.heading in said, said
    assert [node.file(CONF).read_text() for node in nodes] == before and not three.status()
    expect_votes([one, two], 3)


@test
def a_replacement_is_named_until_it_has_the_vote(net):
    install(net, 'two')
    one, two, _ = machines(net)
    one.wait_writable(1)
    said = one.run('coterie cluster add two.example.org')
    assert 'does not vote for node 2' in said and 'add a third' not in said, said
    for node in (one, two):
        for command in ('status', 'doctor'):
            said = node.run('coterie ' + command, None)
            assert 'does not vote for node 2 (two)' in said, said
    one.run(f'scp -rp /etc/corosync/qdevice {two.address}:/etc/corosync')
    ADDING.run_quoted(two, 'systemctl enable --now corosync-qdevice')
    expect_votes([one, two], 3)


@test
def a_lost_node_is_removed_before_the_device(net):
    install(net, 'two')
    one, _, _ = machines(net)
    one.wait_writable(1)
    said = one.run('coterie cluster remove two')
    assert 'read-only whenever the quorum device is down' in said, said
    remove_device([one])


@test
def the_pair_grows_and_survives_a_shutdown(net):
    one, two, three = nodes = machines(net)
    one.run('coterie cluster add two.example.org')
    add_device([one, two], three)
    remove_device([one, two])
    one.run('coterie cluster add three.example.org')
    expect_votes(nodes, 3)
    one.shut_down()
    for node in (two, three):
        node.wait_writable(2)
        node.run(f'echo text >{TREE}/{node.name}; coterie sync')


def main(tests, functions, build):
    need_programs('systemctl', 'nsenter', 'corosync', 'ssh', 'sshd', 'corosync-qdevice',
                  'corosync-qnetd')
    work = Path(tempfile.mkdtemp(prefix='coterie-test.'))
    run('mount', '-t', 'tmpfs', '-o', 'mode=755', 'coterie-test', work)
    net = Network(work, build)
    try:
        install(net, 'one', 'two', 'three')
        all(tests.run(function, net) for function in functions)
    finally:
        net.clear()
        run('umount', '-l', work)
        work.rmdir()
