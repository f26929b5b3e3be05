"""The stopped clusters that a release has stored form again, and keep all that they had."""
import functools

import damage
from harness import eq
from registry import test_release
from released_files import (as_archived, same_as_archived, same_conflicts, same_settings,
                            same_shown, same_versions)
from upgrades import ALL, DB, put_in_place, settle, unpacked

TOKEN_MS = 1000


def a_stopped_cluster_forms_and_goes_on(c, version, level):
    """Node 3 was killed, is behind, and has conflict records. It starts first."""
    def expected(node, what):
        return stored / f'expected/level{level}-{node}-{what}'

    commands = {n: functools.partial(c.coterie, n) for n in ALL}
    with unpacked(version) as stored:
        for node in ALL:
            put_in_place(c, node, stored / f'level{level}/{node}')
            c.coterie(node, 'check', DB)
        for node in 3, 1, 2:
            c.boot(node)
            if node != 2:  # with the last one the cluster forms, and may write to its log
                eq(c.status(node)['feature_level'], level)
            same_as_archived(c.mnt(node), expected(node, 'files'))
            if level > 1:
                same_versions(commands[node], '/mnt', expected(node, 'versions'))
        c.wait_primary(ALL, 60, 3)
        c.wait_equal()
        for node in ALL:
            same_as_archived(c.mnt(node), expected(1, 'files'))
            same_settings(commands[node], stored / f'expected/level{level}-settings')
            same_conflicts(commands[node], expected(node, 'conflicts'))
            if level > 1:
                same_shown(commands[node], '/mnt', expected(node, 'shown'))

    for node in ALL:
        with open(c.mnt(node) / 'new.key', 'a') as f:
            f.write(str(node))
    if level > 1:
        eq((c.mnt(2) / 'new.key').stat().st_mode & 0o777, 0o600, 'the stored rule')
    c.coterie(3, 'conflicts', 'apply', '/both', '/lost')
    files = as_archived(c.mnt(3))
    for node in ALL:
        c.coterie(node, 'stop')
        c.coterie(node, 'check', DB)
    c.boot(*ALL)
    settle(c)
    for node in ALL:
        eq(as_archived(c.mnt(node)), files)
        eq([c.read(node, name) for name in ('new.key', 'both', 'lost')],
           ['123', 'loser\n', 'loser\n'])
        eq((damage.conflicts(c, node), c.status(node)['feature_level']), ([], 4))


def at_level_1(c, version):
    a_stopped_cluster_forms_and_goes_on(c, version, 1)


def at_level_2(c, version):
    a_stopped_cluster_forms_and_goes_on(c, version, 2)


def at_level_3(c, version):
    a_stopped_cluster_forms_and_goes_on(c, version, 3)


def at_level_4(c, version):
    a_stopped_cluster_forms_and_goes_on(c, version, 4)


for check in at_level_1, at_level_2, at_level_3, at_level_4:
    test_release(__name__, '0.9.0', check, timeout=300)
