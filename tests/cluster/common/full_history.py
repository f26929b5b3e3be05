"""A history that is at its limit, so that the nodes prune it while a test goes on."""
import contextlib
import itertools
import json
import os
import threading
from concurrent.futures import ThreadPoolExecutor

from daemon import Control
from harness import at_least, eq
from nemesis import ALL

LIMIT_KIB = 64
# Two checkpoints empty a node's log. They are rare enough that nodes also catch up by log.
CHECKPOINT_SECONDS = 1.5


def pruned_after_checkpoint(c, node, timeout=100):
    control = Control(c.mnt(node).parent / 'run/coterie')
    control.ask('sync', 'checkpoint', timeout=timeout)
    return json.loads(control.ask('status', timeout=timeout))['counters']['history_pruned_by_size']


def fill(c):
    """Returns how many versions each node has pruned."""
    c.coterie(1, 'set', f'history_bytes_max={LIMIT_KIB}K')
    for i in range(LIMIT_KIB // 2):
        path = c.mnt(1) / f'filler{i}'
        path.write_bytes(os.urandom(3 << 10))
        path.unlink()
    c.wait_equal()
    pruned = {n: pruned_after_checkpoint(c, n) for n in ALL}
    at_least(min(pruned.values()), 1, 'versions pruned in filling the history')
    return pruned


def checkpoint_in_turn(c, pruned, ended):
    """Returns how often a node had pruned since its previous turn."""
    prunings, nodes = 0, itertools.cycle(ALL)
    while not ended.wait(CHECKPOINT_SECONDS):
        node = next(nodes)
        with contextlib.suppress(OSError, AssertionError):  # its daemon may be dead or stopped
            count = pruned_after_checkpoint(c, node, timeout=3)
            if count not in (0, pruned[node]):  # a new daemon counts from 0
                prunings += 1
            pruned[node] = count
    return prunings


@contextlib.contextmanager
def full_history(c):
    """The nodes must prune meanwhile, and their files must be sound at the end."""
    ended = threading.Event()
    with ThreadPoolExecutor(1) as pool:
        prunings = pool.submit(checkpoint_in_turn, c, fill(c), ended)
        try:
            yield
        finally:
            ended.set()
    c.notes.append(f'{prunings.result()} prunings of the full history')
    at_least(prunings.result(), 1, 'prunings of the full history')
    for n in ALL:
        scrub = json.loads(c.coterie(n, 'scrub', '--json').stdout)
        eq((scrub['result'], scrub['damaged_versions']), ('sound', 0), f'the scrub of node {n}')
