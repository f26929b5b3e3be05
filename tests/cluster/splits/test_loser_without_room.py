"""The backup of a discarded tree never keeps its node out of the cluster."""
import os

from cluster import TWO_NODE, on
from filler import leave_free
from harness import eq, group_options, test

group_options(__name__, seconds=60)

TOKEN_MS = 1000
OPTIONS = ('--log-size', '1M')
BOTH = (1, 2)
MIB = 1 << 20
TREE_MIB = 16


def write_files(c, node, name, mib):
    for number in range(mib):
        (c.mnt(node) / f'{name}{number}').write_bytes(os.urandom(MIB))


def lose_a_split(c, free_mib, winners_mib):
    """Returns the path of node 2's backup."""
    c.down()
    c.up()
    write_files(c, 1, 'shared', TREE_MIB)
    c.script('partition', 1, 2)
    c.wait_primary(BOTH, 60, synced=1)
    c.write(2, 'mine', 'mine')
    write_files(c, 1, 'theirs', winners_mib)
    while c.status(1)['sequence'] <= c.status(2)['sequence']:  # more operations win
        c.write(1, 'filler', str(c.status(1)['sequence']))
    c.coterie(2, 'sync', '--checkpoint')
    # Root's reserved blocks now take CAP_SYS_RESOURCE, for the filler as for the daemon.
    c.inside(2, 'mount', '-o', 'remount,resuid=65534', '/var/lib/coterie')
    filler = leave_free(c.mnt(2).parent / 'var/lib/coterie', free_mib * MIB)
    c.script('heal')
    c.wait_primary(BOTH, 20, synced=2)
    c.coterie(2, 'conflicts', 'apply', '--all')
    eq(c.read(1, 'mine'), 'mine')
    os.unlink(filler)
    return c.status(2).get('discarded_tree')


@test(timeout=120)
@on(TWO_NODE)
def the_backup_does_not_fit(c):
    eq(lose_a_split(c, TREE_MIB // 2, 0), '')


@test(timeout=120)
@on(TWO_NODE)
def the_backup_fits_but_not_beside_the_surviving_tree(c):
    eq(lose_a_split(c, 3 * TREE_MIB, 5 * TREE_MIB // 2), '')


@test(timeout=120)
@on(TWO_NODE)
def both_fit(c):
    eq(lose_a_split(c, 3 * TREE_MIB, 1).endswith('.backup'), True)
