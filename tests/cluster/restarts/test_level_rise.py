"""A stored cluster below feature level 4 rises with its first change, also if it is not complete.

An entry of the cluster log is a change too, so the level can rise as soon as there is a quorum."""
import json

import damage
from harness import eq, test
from released_files import as_archived
from upgrades import ALL, DB, put_in_place, settle, unpacked

TOKEN_MS = 1000


def levels(c, nodes=ALL):
    return [c.status(n)['feature_level'] for n in nodes]


def put_stored_cluster(c, level):
    """Leaves all daemons stopped. Node 3 is behind, and its conflict records are left out."""
    with unpacked('0.9.0') as stored:
        for node in ALL:
            put_in_place(c, node, stored / f'level{level}/{node}')
    c.inside(3, 'rm', '-r', DB + '-conflicts')


def start_without_the_others(c, level, *nodes):
    """The stored files are copies, so the nodes would wait for all members."""
    for node in nodes:
        c.boot(node)
    eq(levels(c, nodes), [level] * len(nodes))
    c.wait(lambda: len(c.status(nodes[0])['members']) == len(nodes), 60, 'they have met')
    c.coterie(nodes[0], 'cluster', 'force-quorum', '--yes')
    c.wait_primary(nodes, 60, len(nodes))


@test(timeout=300)
def a_node_that_is_offline_follows_the_rise(c):
    put_stored_cluster(c, 1)
    start_without_the_others(c, 1, 1, 2)
    stored = set(as_archived(c.mnt(1)))
    c.write(2, 'added', 'new')
    eq(levels(c, (1, 2)), [4, 4])
    c.boot(3)
    settle(c)
    eq((levels(c), c.read(3, 'added')), ([4, 4, 4], 'new'))
    for node in ALL:
        eq(stored - set(as_archived(c.mnt(node))), set())
        c.coterie(node, 'stop')
        c.coterie(node, 'check', DB)


def lose_a_rise(c, level):
    """Both sides of a split rise by themselves. Node 2 is alone, and loses."""
    def has_the_winning_tree():
        c.wait_primary(ALL, 60, 3)
        c.wait_equal()
        eq((c.read(2, 'both'), (c.mnt(2) / 'mine').exists()), ('theirs', False))
        eq([record['path'] for record in damage.conflicts(c, 2)], ['/mine'])
        eq(c.coterie(2, 'conflicts', 'show', '/mine', '--content').stdout, 'mine')
        eq(levels(c), [4, 4, 4])

    put_stored_cluster(c, level)
    c.script('partition', '1,3', 2)
    start_without_the_others(c, level, 1, 3)
    c.write(1, 'both', 'theirs')
    start_without_the_others(c, level, 2)
    c.write(2, 'mine', 'mine')
    c.coterie(2, 'sync')
    eq(levels(c), [4, 4, 4])
    c.script('heal')
    has_the_winning_tree()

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
