"""Which of corosync's links the datagrams of direct_port take. A firewall counts and drops them."""
import contextlib
import os
import re

from direct_port import OPTION, PORT, wait_direct
from harness import group_options, test
from nemesis import ALL

group_options(__name__, seconds=20)

OPTIONS = (OPTION,)
NETWORKS = ('10.77.0', '10.79.0', '10.80.0')  # by link
LINKS = range(len(NETWORKS))


def configure(c, priorities):
    """Gives the running corosync all links, with these priorities by link."""
    addresses = ''.join(rf'\nring{link}_addr: {NETWORKS[link]}.\1' for link in LINKS[1:])
    interfaces = ''.join(f'\ninterface {{\nlinknumber: {link}\nknet_link_priority: {priority}\n}}'
                         for link, priority in priorities.items())
    text = re.sub(r'ring0_addr: .*(\d)', r'\g<0>' + addresses,
                  (c.dir / 'corosync.conf').read_text())
    for n in ALL:
        for network in NETWORKS[1:]:
            c.inside(n, 'ip', 'address', 'replace', f'{network}.{n}/24', 'dev', 'eth0')
    c.reconfigure(ALL, lambda _: text.replace('transport: knet', 'transport: knet' + interfaces))
    wait_direct(c)


@contextlib.contextmanager
def table(c, node, name, hook, rules):
    c.inside(node, 'nft', f'table ip {name} {{ chain c {{ type filter hook {hook} priority 0; '
             + ''.join(rule + '; ' for rule in rules) + '}; }')
    try:
        yield
    finally:
        c.inside(node, 'nft', f'delete table ip {name}')


def deaf(c, node, link):
    rule = f'ip saddr {NETWORKS[link]}.0/24 udp dport {PORT} drop'
    return table(c, node, 'deaf', 'input', [rule])


def wait_for_link(c, wanted):
    """Until that link has most of what node 2 sends to a writer. A few packets take all links."""
    sent = []

    def counts():
        listing = c.inside(2, 'nft', 'list table ip sent').stdout
        return [int(count) for count in re.findall(r'packets (\d+)', listing)]

    def has_most():
        before = counts()
        for i in range(100):
            os.utime(c.mnt(1) / 'file', (i, i))
        sent[:] = [new - old for new, old in zip(counts(), before)]
        return sent[wanted] >= 90 and sent[wanted] > sum(sent) - sent[wanted]

    c.write(1, 'file', '')
    with table(c, 2, 'sent', 'output',
               [f'ip daddr {network}.1 udp dport {PORT} counter' for network in NETWORKS]):
        c.wait(has_most, 10, lambda: f'link {wanted} has most of the packets {sent}')


@test(programs=('nft',))
def the_priorities_decide_and_follow_a_reload(c):
    for priorities, link in (({1: 20}, 1), ({0: 3, 1: 20, 2: 200}, 2), ({1: 5, 2: 5}, 1),
                             ({0: 0}, 0)):
        configure(c, priorities)
        wait_for_link(c, link)


@test(programs=('nft',))
def the_next_link_stands_in_until_the_preferred_one_is_back(c):
    configure(c, {1: 10, 2: 20})
    with deaf(c, 1, 2), deaf(c, 2, 2):
        wait_for_link(c, 1)
    wait_for_link(c, 2)


@test(programs=('nft',))
def a_link_that_fails_in_one_direction_is_avoided(c):
    configure(c, {1: 10, 2: 20})
    with deaf(c, 1, 2):
        wait_for_link(c, 1)
    wait_for_link(c, 2)
