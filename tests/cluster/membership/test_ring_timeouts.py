"""Time-outs that are not set follow corosync's, here those of a ring of 17 nodes."""
import re

from harness import eq, group_options, test

group_options(__name__, seconds=45)

TOKEN_MS = 12100


def timeouts(c, node):
    cluster = c.status(node)['cluster']
    return cluster['stall_timeout_ms'], cluster['token_ms'] + cluster['consensus_ms']


@test(timeout=180)
def the_majority_waits_for_the_new_ring(c):
    c.wait_primary((1, 2, 3), 60, synced=3)
    eq(timeouts(c, 1), (56100, 28050))
    c.script('partition', '1,2', '3')
    (c.mnt(1) / 'during').mkdir()
    eq((c.status(1)['conflicts']['records'], c.status(1)['slow']), (0, []))


@test
def only_defaults_follow_a_reload(c):
    c.coterie(2, 'set', 'stall_timeout=25s')
    c.inside(1, 'kill', '-HUP', c.status(1)['pid'])
    c.reconfigure((1, 2), lambda text: re.sub(r'token: \d+', 'token: 19350', text))
    c.wait(lambda: [timeouts(c, n) for n in (1, 2)] == [(88000, 44000), (25000, 44000)], 30,
           lambda: [timeouts(c, n) for n in (1, 2)])
    eq(c.coterie(1, 'get', 'forgetful_wait').stdout.strip(), '88s')
