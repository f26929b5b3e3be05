"""Nodes whose addresses have changed before corosync.conf did."""
import re

from cluster import ROOT
from harness import eq, test

ALL = (1, 2, 3)
CONF, DRAFT = '/etc/corosync/corosync.conf', '/etc/corosync/draft'
HEADING = 'If addresses have already changed'
STOP = 'pid=$(cat /run/corosync.pid); kill $pid; while [ -e /proc/$pid/exe ]; do sleep 0.1; done'


def installed(c, node):
    return c.inside(node, 'cat', CONF).stdout


def move(c, nodes):
    """Gives these nodes new addresses, and every node a draft with them."""
    c.wait_primary(ALL, 30, synced=3)
    c.coterie(1, '--timeout', 60, 'cluster', 'conf', 'apply', CONF)
    text = re.sub(r'(?<=config_version: )\d+', lambda m: str(int(m[0]) + 1), installed(c, 1))
    addresses = re.findall(r'ring0_addr: 10.77.0.(\d+)', text)
    for n in nodes:
        old, new = (f'10.77.0.{int(addresses[n - 1]) + step}' for step in (0, 10))
        c.inside(n, 'ip', 'address', 'del', old + '/24', 'dev', 'eth0')
        c.inside(n, 'ip', 'address', 'add', new + '/24', 'dev', 'eth0')
        text = text.replace(old + '\n', new + '\n')
    for n in ALL:
        (c.dir / f'node{n}/etc/draft').write_text(text)
    for n in nodes:
        c.wait_not_primary(n, 60)


def follow_the_guide(c):
    """These nodes have no systemd, so the test stands in for systemctl."""
    section = (ROOT / 'docs/guide/cluster.md').read_text().split(f'### {HEADING}\n')[1]
    for line in section.split('```')[1].splitlines()[1:]:
        command, where = map(str.strip, line.replace('FILE', DRAFT).split('#'))
        for n in {'on every node': ALL, 'on one node': (3,)}[where]:
            if command == 'systemctl start corosync':
                c.script('start', n, 'corosync')
            else:
                c.script('exec', n, 'sh', '-c', command.replace('systemctl stop corosync', STOP))
    c.wait_primary(ALL, 30, synced=3)
    eq([installed(c, n) for n in ALL], [c.read(1, 'corosync.conf')] * 3)
    c.write(3, 'back', installed(c, 3))
    eq(c.read(1, 'back'), installed(c, 3))


@test(timeout=240)
def one_node_has_moved(c):
    move(c, (3,))
    c.wait_primary((1, 2), 60, synced=2)
    before = installed(c, 3)
    c.coterie(1, 'cluster', 'conf', 'put', DRAFT)
    done = c.coterie(3, 'cluster', 'conf', 'install', check=False)
    eq((done.returncode, done.stdout, installed(c, 3)), (1, '', before))
    eq([words in done.stderr for words in ('may be outdated', HEADING, 'in place')],
       [True, True, False], done.stderr)
    follow_the_guide(c)


@test(timeout=240)
def all_nodes_have_moved(c):
    move(c, ALL)
    follow_the_guide(c)
