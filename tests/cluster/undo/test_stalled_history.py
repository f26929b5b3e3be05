"""A failover needs nothing from a history that is stuck."""
import pauses
from harness import eq, group_options, test

group_options(__name__, seconds=15)

ALL = (1, 2, 3)
TOKEN_MS = 1000


def run_of(c, node):
    return c.mnt(node).parent / 'run'


def save(c, node, text):
    c.write(node, 'state', text)
    c.inside(node, 'sync', '/mnt/state')


@test(timeout=240)
def members_leave_and_return_while_pruning_stands_still(c):
    c.coterie(1, 'stop')
    c.start_daemon(1, *c.options, env=map('='.join, pauses.environment('/run').items()))
    c.wait_primary(ALL, 60, 3)
    c.inside(1, 'sh', '-ec', 'head -c 100K /dev/urandom >/mnt/old; rm /mnt/old')
    with pauses.paused(run_of(c, 1), run_of(c, 1) / 'coterie/coteried.log', 'history.prune',
                       lambda: c.coterie(2, 'set', 'history_bytes_max=64K', '--yes')):
        save(c, 2, 'with three')
        c.script('kill', 3, 'corosync')
        c.wait_primary((1, 2), 60, 2)
        save(c, 2, 'without node 3')
        c.script('kill', 2, 'corosync')
        c.script('start', 3, 'corosync')  # only node 1 can tell it what it has missed
        c.wait_primary((1, 3), 60, 2)
        eq(c.read(3, 'state'), 'without node 3')
        save(c, 1, 'without node 2')
        c.script('start', 2, 'corosync')
        c.wait_primary(ALL, 60, 3)
        eq(c.status(1)['counters']['history_pruned_by_size'], 0)
    c.coterie(1, 'sync', '--checkpoint')
    eq(c.status(1)['counters']['history_pruned_by_size'] > 0, True)
    c.wait_equal()
