"""The stopped clusters that a release has stored form again, and keep all that they had."""
import functools

import damage
from cluster import Layout, on
from harness import eq, test
from registry import test_release
from released_files import (as_archived, lease_token, same_as_archived, same_conflicts,
                            same_settings, same_shown, same_versions)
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


def has_kept(c, node, path, text):
    """In the tree, or in a conflict record."""
    file = c.mnt(node) / path
    return (file.exists() and file.read_text() == text) or text == c.coterie(
        node, 'conflicts', 'show', '/' + path, '--content', check=False).stdout


@test(timeout=300)
@on(Layout(2))
def a_pair_of_0_10_0_meets_after_both_have_written_alone(c):
    """Node 1 has lost a split, and has then granted a token alone. Either tree may win."""
    commands = {n: functools.partial(c.coterie, n) for n in (1, 2)}
    with unpacked('0.10.0') as stored:
        expected = stored / 'expected'
        for node in 1, 2:
            put_in_place(c, node, stored / f'pair/{node}')
            c.coterie(node, 'check', DB)
        for node in 1, 2:
            c.boot(node)
            same_as_archived(c.mnt(node), expected / f'pair-{node}-files')
            same_versions(commands[node], '/mnt', expected / f'pair-{node}-versions')
            same_conflicts(commands[node], expected / f'pair-{node}-conflicts')
            same_shown(commands[node], '/mnt', expected / f'pair-{node}-shown')
            if node == 1:
                c.shutdown(1)
        c.coterie(2, 'cluster', 'force-quorum', '--yes')
        c.wait_primary([2], 60, 1)
        c.write(2, 'running', 'running\n')
        c.coterie(2, 'sync')
        c.boot(1)
        c.wait_primary((1, 2), 60, 2)
        for node, path, text in ((1, 'second/file', '40\n'), (1, 'app/conf', 'alone\n'),
                                 (2, 'running', 'running\n')):
            c.wait(lambda: has_kept(c, node, path, text), 60, f'{path} on node {node}')
        token, granted = lease_token(commands[2]), int((expected / 'pair-token').read_text())
        assert token > granted, (token, granted)
        same_settings(commands[1], expected / 'pair-settings')
    c.coterie(1, 'conflicts', 'apply', '/both', '/lost')
    eq([c.read(2, name) for name in ('both', 'lost')], ['loser\n'] * 2)
    for node in 1, 2:
        c.coterie(node, 'stop')
        c.coterie(node, 'check', DB)
