"""The unit of docs/guide/pmxcfs.md that forces a quorum at boot, on a pair with a voter.

It runs as printed. To let its five minutes pass, a test ends the command that waits."""
import re
import shutil
import tempfile
from pathlib import Path

from hosts import SOURCE, UNITS
from network import CONF, FACTOR, Network, on_all
from roots import group_options, need_programs, run, test
from units import COROSYNC_CONF, wait

group_options(__name__, tier='nightly', steps=True, seconds=40)

UNIT = 'coterie-force-quorum.service'
REFUSED, FORCED = 'corosync has no quorum', 'forcing a quorum without'
# Like the real one, it holds up the boot: here until the unit runs, so that the machine comes up.
PVE_GUESTS = f'''[Unit]
After=pve-cluster.service corosync.service
[Service]
Type=exec
ExecStartPre=sh -c 'until systemctl is-active --quiet {UNIT}; do sleep 0.1; done'
ExecStart=sh -c 'until find /etc/pve/local -perm -200 | grep -q .; do sleep 0.2; done; \\
    touch /run/guests-started'
[Install]
WantedBy=multi-user.target
'''


def machines(net):
    return [net.nodes[name] for name in ('one', 'two', 'three')]


def until(condition, what):
    return wait(condition, 60 * FACTOR, what, pause=0.2)


def said(host, text):
    host.run('journalctl --sync')
    return host.run(f'journalctl -b -u {UNIT} -o cat').count(text)


def let_the_minutes_pass(host):
    pattern = '^coterie status --wait 5min$'
    shell = host.machine.show(UNIT, 'MainPID')
    pid = until(lambda: host.run(f'pgrep -P {shell} -f "{pattern}"', None), 'the unit waits')
    host.run('kill -KILL ' + pid)


def attempt_is_refused(host):
    before = said(host, REFUSED)
    let_the_minutes_pass(host)
    until(lambda: said(host, REFUSED) == before + 1, 'the command refuses')
    assert_votes_unchanged(host)


def assert_votes_unchanged(host):
    shown = host.run('corosync-quorumtool', None)
    assert re.search(r'^Expected votes: +3$', shown, re.M), shown


def wait_ended(host):
    until(lambda: host.machine.show(UNIT, 'SubState') == 'exited', 'the unit ends')


def wait_held(host):
    host.wait(lambda s: s['cluster']['quorate'] and 'may have newer changes' in s['reason'])
    assert not host.machine.path('/run/guests-started').exists()


@test
def does_nothing_if_the_other_host_comes(net):
    one, two, _ = machines(net)
    until(lambda: one.machine.inside('coterie', 'cluster', 'init', check=False).returncode == 0,
          'the cluster is founded')
    one.wait_writable(2)
    one.run('mkdir -p /etc/pve/nodes/{one,two}; coterie sync')
    for host in one, two:
        wait_ended(host)
        assert (said(host, REFUSED), said(host, FORCED)) == (0, 0)

    one.shut_down()
    two.wait_writable(1)
    two.run('echo newer >/etc/pve/user.cfg')
    two.shut_down()


@test
def gives_up_if_corosync_has_no_quorum(net):
    one, _, voter = machines(net)
    voter.plug(False)
    one.boot()
    one.wait(lambda s: s['cluster']['connected'])
    for _ in range(3):
        attempt_is_refused(one)
    wait_ended(one)

    voter.plug(True)
    wait_held(one)
    one.run('systemctl start multi-user.target')
    assert 'Operation refused' in one.run(f'systemctl restart {UNIT}', None)
    assert one.machine.show(UNIT, 'SubState') == 'exited'
    wait_held(one)
    one.shut_down()


@test
def forces_nothing_when_it_is_stopped(net):
    one, _, _ = machines(net)
    one.boot()
    wait_held(one)
    one.run(f'systemctl stop {UNIT}')
    assert said(one, FORCED) == 0
    wait_held(one)
    one.shut_down()


@test
def forces_when_corosync_has_a_quorum_again(net):
    one, _, voter = machines(net)
    one.boot()
    wait_held(one)
    voter.plug(False)
    one.wait(lambda s: not s['cluster']['quorate'])
    attempt_is_refused(one)

    voter.plug(True)
    wait_held(one)
    let_the_minutes_pass(one)
    wait_ended(one)
    assert said(one, FORCED) == 1
    one.wait_writable(1)
    assert_votes_unchanged(one)
    until(one.machine.path('/run/guests-started').exists, 'the guests start')


def prepare(net):
    *hosts, _ = nodes = net.install('one', 'two', 'three')
    on_all(lambda node: node.cut_power(), nodes)
    nodelist = ''.join(f'node {{\nnodeid: {n}\nname: {node.name}\nring0_addr: {node.address}\n}}\n'
                       for n, node in enumerate(nodes, 1))
    for node in nodes:
        node.write(CONF[1:], f'{COROSYNC_CONF.partition("nodelist")[0]}nodelist {{\n{nodelist}}}\n')
    guide = (SOURCE / 'docs/guide/pmxcfs.md').read_text()
    for host in hosts:
        shutil.copy(net.build / 'bin/coteried-pmxcfs', host.root / 'usr/sbin')
        host.mkdir('/var/lib/pve-cluster')
        host.write(UNITS + UNIT, re.search(r'```ini\n([^`]*--if-quorate[^`]*)', guide)[1])
        host.write(UNITS + 'pve-guests.service', PVE_GUESTS)
        host.systemctl('enable', 'coterie-pmxcfs', 'pve-guests', UNIT)
    on_all(lambda node: node.boot(), nodes)


def main(tests, functions, build):
    need_programs('systemctl', 'nsenter', 'corosync', 'ssh', 'sshd', 'pgrep')
    work = Path(tempfile.mkdtemp(prefix='coterie-test.'))
    run('mount', '-t', 'tmpfs', '-o', 'mode=755', 'coterie-test', work)
    net = Network(work, build)
    try:
        prepare(net)
        all(tests.run(function, net) for function in functions)
    finally:
        net.clear()
        run('umount', '-l', work)
        work.rmdir()
