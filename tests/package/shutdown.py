"""The order of shutdown in a cluster of three machines, each under a real systemd in namespaces."""
import contextlib
import json
import subprocess

import roots
from hosts import CLUSTERED, TREE, Host, power_off, run_tests
from roots import test
from units import COROSYNC_CONF, wait

NODELIST = 'nodelist {\n%s}\n' % ''.join(
    'node {\nnodeid: %d\nname: n%d\nring0_addr: 10.79.0.%d\n}\n' % (n, n, n) for n in (1, 2, 3))
# What a service does while it stops. It knows nothing of Coterie's units.
LAST_WORDS = """#!/bin/sh
sleep "$(cat /run/pause)"
exec >/var/log/last-words 2>&1
cat {0}/conf
echo bye >"{0}/$(cat /run/name)" && echo written
"""


@contextlib.contextmanager
def switch():
    """The process id of a network namespace with a bridge."""
    script = 'ip link add br0 up type bridge && echo ready && exec cat'
    with subprocess.Popen(['unshare', '-n', 'sh', '-c', script], stdin=subprocess.PIPE,
                          stdout=subprocess.PIPE) as process:
        assert process.stdout.readline() == b'ready\n'
        yield process.pid


def is_complete(m):
    status = json.loads(m.sh('coterie status --json || true'))
    return status['primary'] and sum(member['synced'] for member in status['members']) == 3


@contextlib.contextmanager
def cluster(hosts, name, pauses):
    with contextlib.ExitStack() as stack:
        bridge = stack.enter_context(switch())
        machines = [stack.enter_context(host.booted()) for host in hosts]
        for n, (m, pause) in enumerate(zip(machines, pauses), 1):
            roots.run('nsenter', '-t', bridge, '-n', 'ip', 'link', 'add', 'port%d' % n, 'up',
                      'master', 'br0', 'type', 'veth', 'peer', 'name', 'eth0', 'netns', m.pid)
            m.sh('ip address add 10.79.0.%d/24 dev eth0; ip link set eth0 up; echo %s%d >/run/name;'
                 'echo %d >/run/pause; rm -f /var/log/last-words; systemctl start corosync'
                 % (n, name, n, pause))
        for m in machines:
            wait(lambda: is_complete(m), 60, lambda: m.sh('coterie status || true'))
        yield machines


def has_written(host):
    """Its service has read the tree in any case, and a write that failed has said so."""
    said = (host.root / 'var/log/last-words').read_text()
    assert said == 'settings\nwritten\n' or said.startswith('settings\n') and (
        'Read-only file system' in said or 'error' in said), said
    return said.endswith('written\n')


@test(tier='nightly', programs=('corosync',))
def services_stop_before_the_tree(first):
    hosts = [first] + [Host(roots.make_root(first.root.parent / name), first.build)
                       for name in ('two', 'three')]
    for host in hosts:
        host.write('etc/coterie/coterie.conf', CLUSTERED)
        host.write('etc/corosync/corosync.conf', COROSYNC_CONF.partition('nodelist')[0] + NODELIST)
        host.write('root/last-words', LAST_WORDS.format(TREE))
        host.service('writer', 'ExecStop=/bin/sh /root/last-words')
    roots.run('chroot', first.root, 'coterie', 'cluster', 'init', '--db',
              '/var/lib/coterie/tree.db')
    with cluster(hosts, 'in-turn', (1, 1, 1)) as (one, two, three):
        one.sh('echo settings >%s/conf' % TREE)
        for n, m in (3, three), (2, two):
            power_off(m)
            assert one.sh('cat %s/in-turn%d' % (TREE, n)) == 'bye\n'
    assert list(map(has_written, hosts)) == [False, True, True]
    with cluster(hosts, 'at-once', (1, 1, 5)) as machines:
        power_off(*machines)
    written = ['at-once%d' % n for n, host in enumerate(hosts, 1) if has_written(host)]
    assert written[:2] == ['at-once1', 'at-once2'], written
    with cluster(hosts, 'last', (0, 0, 0)) as machines:
        for m in machines:
            assert m.sh('cd %s; cat %s' % (TREE, ' '.join(written))) == 'bye\n' * len(written)
            assert 'not closed properly' not in m.sh('journalctl -b -u coterie')
            assert m.sh('coterie conflicts --json | grep -c at-once || true') == '0\n'


main = run_tests
