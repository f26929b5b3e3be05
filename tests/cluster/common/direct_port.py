"""The paths of direct_port, and a firewall for them."""
import contextlib
import random
import threading
from concurrent.futures import ThreadPoolExecutor

PORT = 5415
OPTION = f'--direct-port={PORT}'


def paths(c, node):
    members = (c.status(node) or {}).get('members', [])
    return {m['node']: m['path'] for m in members if m['node'] != node}


def wait_paths(c, node, wanted):
    c.wait(lambda: paths(c, node) == wanted, 40, lambda: f'{paths(c, node)} on node {node}')


def wait_direct(c):
    for node in 1, 2, 3:
        wait_paths(c, node, {other: 'direct' for other in (1, 2, 3) if other != node})


@contextlib.contextmanager
def blocked(c, node):
    """The node's datagrams to IPv4 addresses are lost."""
    rule = 'ipproto', 'udp', 'dport', PORT, 'blackhole'
    c.inside(node, 'ip', 'rule', 'add', *rule)
    try:
        yield
    finally:
        c.inside(node, 'ip', 'rule', 'del', *rule)


@contextlib.contextmanager
def flapping_firewall(c):
    """A new cluster with the option, whose datagrams are blocked now and then."""
    ended = threading.Event()

    def flap():
        while not ended.wait(random.uniform(1, 3)):
            with blocked(c, random.randint(1, 3)):
                ended.wait(random.uniform(0, 0.3))
    c.down()
    c.up(OPTION)
    wait_direct(c)
    with ThreadPoolExecutor(1) as pool:
        flapping = pool.submit(flap)
        try:
            yield
        finally:
            ended.set()
        flapping.result()
    wait_direct(c)
