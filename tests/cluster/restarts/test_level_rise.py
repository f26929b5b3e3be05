"""A cluster below feature level 4 rises with its first change, also beside the last release.

An entry of the cluster log is a change too. Node 1 logs who joins and leaves, so the level stays
only while that node runs the last release."""
import json

import damage
import faults
import releases
from harness import eq, test
from released_files import as_archived
from upgrades import ALL, DB, released, restart, settle, start_released_at_level, writing

TOKEN_MS = 1000


def levels(c, nodes=ALL):
    return [c.status(n)['feature_level'] for n in nodes]


def record_paths(c, node):
    return sorted(record['path'] for record in damage.conflicts(c, node))


@test(timeout=300)
def a_node_that_is_offline_follows_the_rise(c):
    start_released_at_level(c, 1)
    restart(c, 2)
    settle(c)
    c.coterie(3, 'stop')
    c.wait_primary((1, 2), 60, 2)
    done = c.coterie(2, 'cluster', 'upgrade', check=False)
    eq((done.returncode, 'node 3 (node3) is offline' in done.stderr), (1, True), done.stderr)
    eq(levels(c, (1, 2)), [1, 1])
    c.write(2, 'both', 'new')
    c.boot(3)
    settle(c)
    eq((levels(c), c.read(3, 'both')), ([4, 4, 4], 'new'))


@test(timeout=300)
def a_rolling_upgrade_under_writers_loses_nothing(c):
    start_released_at_level(c, 1)
    stored = set(as_archived(c.mnt(1)))
    for node, level in (3, 1), (2, 4), (1, 4):  # node 3 writes only from the second round on
        with writing(c, *(n for n in ALL if n != node)):
            restart(c, node)
            c.wait_primary(ALL, 60, 3)
        eq(levels(c), [level] * 3, node)
        eq([c.status(n)['version'] == releases.LAST for n in ALL], [n < node for n in ALL])
    for node in ALL:
        eq(stored - set(as_archived(c.mnt(node))), set())
        c.coterie(node, 'stop')
        c.coterie(node, 'check', DB)


def lose_a_rise(c, level):
    """Node 2 rises while it is cut off. The others run the last release, and win."""
    def has_the_winning_tree():
        c.wait_primary(ALL, 60, 3)
        c.wait_equal()
        eq((c.read(2, 'both'), (c.mnt(2) / 'mine').exists()), ('theirs', False))
        eq(record_paths(c, 2), ['/mine'])
        eq(c.coterie(2, 'conflicts', 'show', '/mine', '--content').stdout, 'mine')
        c.wait(lambda: levels(c) == [4, 4, 4], 60, 'node 2 logs its records, and so rises again')

    start_released_at_level(c, level)
    restart(c, 2)
    settle(c)
    c.script('partition', '1,3', 2)
    c.wait_primary((1, 3), 60, 2)
    c.wait(lambda: not c.status(2)['cluster']['quorate'], 60, 'node 2 has lost the quorum')
    c.coterie(2, 'cluster', 'force-quorum', '--yes')
    c.wait_primary([2], 60, 1)
    c.write(2, 'mine', 'mine')
    c.coterie(2, 'sync')
    for _ in range(2):  # a higher epoch
        with released(c):
            restart(c, 3)
        c.wait_primary((1, 3), 60, 2)
    for i in range(10):  # and more operations
        c.write(1, f'theirs{i}', '')
    c.write(1, 'both', 'theirs')
    eq(levels(c), [level, 4, level])
    c.script('heal')
    has_the_winning_tree()
    if level == 1:
        faults.forget_versions('a tree of level 1 has no history')

    damage.kill(c, 2)
    c.coterie(2, 'check', DB)
    c.boot(2)
    has_the_winning_tree()
    c.coterie(2, 'stop')
    c.coterie(2, 'check', DB)
    c.boot(2)
    has_the_winning_tree()

    c.write(2, 'both', 'again')
    c.wait_equal()
    last = json.loads(c.coterie(2, 'history', '/mnt/both', '--json').stdout)['versions'][-1]
    eq(c.coterie(2, 'show', '/mnt/both', '--at', last['before']).stdout, 'theirs')
    c.coterie(2, 'conflicts', 'apply', '--all')
    settle(c)
    eq([c.read(n, 'mine') for n in ALL], ['mine'] * 3)


@test(timeout=300)
def a_rise_from_level_1_loses_a_split(c):
    lose_a_rise(c, 1)


@test(timeout=300)
def a_rise_from_level_3_loses_a_split(c):
    lose_a_rise(c, 3)


@test(timeout=300)
def conflicts_apply_refuses_a_daemon_that_cannot_catch_up(c):
    """At level 1, the last release's daemon answers that request without waiting."""
    start_released_at_level(c, 1)
    c.script('partition', '1,3', 2)
    c.wait_primary((1, 3), 60, 2)
    c.wait(lambda: not c.status(2)['cluster']['quorate'], 60, 'node 2 has lost the quorum')
    c.coterie(2, 'cluster', 'force-quorum', '--yes')
    c.wait_primary([2], 60, 1)
    c.write(2, 'mine', 'mine')
    for i in range(10):  # the side with more operations wins
        c.write(1, f'theirs{i}', '')
    c.script('heal')
    c.wait_primary(ALL, 60, 3)
    eq(record_paths(c, 2), ['/mine'])
    assert 'level 1; `coterie cluster upgrade` raises it' in c.coterie(2, 'status').stdout
    done = c.coterie(2, 'conflicts', 'apply', '/mine', check=False)
    eq((done.returncode, 'run `coterie restart`' in done.stderr), (1, True), done.stderr)
    eq((c.mnt(2) / 'mine').exists(), False)
    restart(c, 2)
    c.wait_primary(ALL, 60, 3)
    c.coterie(2, 'conflicts', 'apply', '/mine')
    eq((c.read(1, 'mine'), levels(c)), ('mine', [4, 4, 4]))
