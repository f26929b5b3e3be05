"""Rolling upgrades and feature levels, beside the real programs of the releases."""
import contextlib
import json
import mmap
import os
import tarfile
import time

import releases
from cluster import TWO_NODE, on
from harness import eq, group_options, test
from upgrades import (ALL, DB, build_release, daemon_log, fall_behind, hand_mounts_over, released,
                      restart, settle, start_released, writing)

group_options(__name__, seconds=140)

TOKEN_MS = 1000


def upgrade_is_refused(c, text, level=1):
    done = c.coterie(1, 'cluster', 'upgrade', check=False)
    assert done.returncode == 1 and text in done.stderr, done
    assert c.status(1)['feature_level'] == level


def release_refuses(c, node, db, programs=None):
    checksums = ('sh', '-c', 'sha256sum %s* 2>/dev/null; true' % db)
    before = c.inside(node, *checksums).stdout
    c.inside(node, 'mkdir', '-p', '/run/old/mnt')
    with released(c, programs):
        done = c.inside(node, c.bin / 'coteried', '--standalone', '--db', db, '--run-dir',
                        '/run/old', '/run/old/mnt', check=False)
    remedy = 'upgrade Coterie' if programs else 'use a newer one'
    assert done.returncode == 1 and remedy in done.stderr, done
    assert before and c.inside(node, *checksums).stdout == before


@test(timeout=600)
def a_new_cluster_has_the_newest_level(c):
    assert [c.status(n)['feature_level'] for n in ALL] == [4, 4, 4]
    assert 'already' in c.coterie(1, 'cluster', 'upgrade').stdout
    assert 'coterie cluster upgrade' in c.coterie(1, 'set', 'feature_level=1', check=False).stderr
    with released(c):
        restart(c, 3, wipe=True)
    c.wait(lambda: 'protocol version 4' in c.reason(3), 60, lambda: c.reason(3))
    for command in 'backup', 'dump':
        done = c.coterie(3, command, '/run/saved', check=False)
        eq((done.returncode, 'no tree yet' in done.stderr), (4, True), done.stderr)
    c.write(1, 'a', 'a')
    assert c.read(2, 'a') == 'a' and 'node 3 supports protocol versions 1 to 1' in daemon_log(c, 1)


@test(timeout=120)
def a_standalone_database_is_raised_on_request(c):
    db, run = '/var/lib/coterie/alone.db', ('--run-dir', '/run/alone')
    start = ('--standalone', '--db', db, *run, '/run/alone/mnt')
    c.inside(1, 'mkdir', '-p', '/run/alone/mnt')
    for version in released(c), contextlib.nullcontext(), released(c):
        with version:
            c.inside(1, c.bin / 'coteried', *start)
            c.inside(1, 'sh', '-c', 'printf x >>/run/alone/mnt/file')
            c.coterie(1, *run, 'stop')
    c.inside(1, c.bin / 'coteried', *start)
    answer = json.loads(c.coterie(1, *run, 'cluster', 'upgrade', '--json').stdout)
    assert answer == {'previous': 1, 'feature_level': 4}
    assert c.inside(1, 'cat', '/run/alone/mnt/file').stdout == 'xxx'
    c.coterie(1, *run, 'stop')
    release_refuses(c, 1, db)


@test(timeout=240)
def a_cluster_is_upgraded_node_by_node(c):
    start_released(c)
    fall_behind(c, 1, 2)  # the new version catches up from the old
    upgrade_is_refused(c, 'node 2 (node2) runs an older version, node 3 (node3) runs an older')
    with writing(c, 3):
        restart(c, 2, wipe=True)  # a new database takes the level of its cluster
        c.wait_primary(ALL, 60, 3)
    with released(c):
        fall_behind(c, 3, 1)  # the old from the new
        fall_behind(c, 2, 1)  # a downgrade
    with writing(c, 1):
        restart(c, 2)
        c.wait_primary(ALL, 60, 3)
        c.coterie(3, 'stop')
        c.wait_primary([1], 60, 2)
        upgrade_is_refused(c, 'node 3 (node3) is offline')
        c.boot(3)
        c.wait_primary(ALL, 60, 3)
    assert 'from 1 to 4' in c.coterie(2, 'cluster', 'upgrade').stdout
    c.script('powercut', 3)
    release_refuses(c, 3, DB)
    c.boot(3)
    settle(c)
    fall_behind(c, 3, 1)
    assert [c.status(n)['feature_level'] for n in ALL] == [4, 4, 4]


def lose_changes_against(c, old):
    with released(c, old):
        c.down()
        c.up()
    c.write(1, 'conf', 'old')
    restart(c, 2)
    settle(c)
    c.script('partition', 1, 2)
    c.wait_primary([1, 2], 60, 1)
    c.write(2, 'mine', 'mine')
    for _ in range(2):
        with released(c, old):
            restart(c, 1)
        c.wait_primary([1], 60)
    c.write(1, 'conf', 'theirs')
    c.script('heal')
    c.wait_primary([1, 2], 60, 2)
    assert not (c.mnt(2) / 'mine').exists()
    c.coterie(2, 'conflicts', 'apply', '--all')
    found = (c.read(1, 'mine'), c.read(1, 'conf'))
    assert found == ('mine', 'theirs'), found


@test(timeout=240)
@on(TWO_NODE)
def changes_that_lose_against_an_old_node_are_saved(c):
    lose_changes_against(c, build_release(c, '0.1.0'))


@test(timeout=240)
@on(TWO_NODE)
def changes_that_lose_against_the_last_release_are_saved(c):
    lose_changes_against(c, build_release(c, releases.LAST))


@test(timeout=240)
def doctor_pings_no_released_node(c):
    start_released(c)
    restart(c, 1)
    restart(c, 2)
    settle(c)
    for _ in range(30):  # just after a new ring, doctor may doubt the token and ask nobody
        done = c.coterie(1, 'doctor', check=False)
        if 'has had no token' not in done.stdout:
            break
        time.sleep(0.5)
    levels = [line.split()[0] for line in done.stdout.splitlines() if line.split()[1] == 'peers']
    assert (done.returncode, levels) == (0, ['ok']), done.stdout


@test(timeout=600)
def version_0_2_0_hands_its_mounts_over(c):
    hand_mounts_over(c, '0.2.0')


@test(timeout=600)
def version_0_2_0_flushes_and_gets_claims(c):
    """It knows neither the barrier that a write carries nor claims that outlast the close."""
    with released(c, build_release(c, '0.2.0')):
        c.down()
        c.up('--commit-interval=3600s')
    for node in (1, 2):
        restart(c, node)
        settle(c)
    eq([c.status(n)['version'] == '0.2.0' for n in ALL], [False, False, True])
    c.write(1, 'file', 'old')
    for node, size in zip(ALL * 4, (1, 200000) * 6):
        with open(c.mnt(node) / 'file', 'r+b', 0) as f:
            mmap.mmap(f.fileno(), 0).close()
            before = c.status(node)['sequence']
            f.write(os.urandom(size))
            os.fsync(f.fileno())
            eq([c.status(n)['store']['flushed_sequence'] > before for n in ALL], [True] * 3)
    settle(c)


def operations_of_load(c, name):
    """Loads 100 files with access times on node 1."""
    with tarfile.open(c.mnt(1).parent / 'run/in.tar', 'w') as archive:
        for i in range(100):
            member = tarfile.TarInfo('%s/%d' % (name, i))
            member.pax_headers = {'atime': str(i)}
            archive.addfile(member)
    before = c.status(1)['sequence']
    c.coterie(1, 'load', '--merge', '/run/in.tar')
    for node in ALL:
        eq([(c.mnt(node) / name / str(i)).stat().st_atime for i in range(100)], list(range(100)))
    return c.status(1)['sequence'] - before


@test(timeout=600)
def level_3_waits_for_the_last_node_of_0_2_0(c):
    old = build_release(c, '0.2.0')
    with released(c, old):
        c.down()
        c.up()
    c.write(1, 'conf', 'old')
    for node in ALL:
        restart(c, node, wipe=node == 2)
        settle(c)
    c.coterie(1, 'set', 'history=off')  # as the upgrade guide says
    with released(c, old):  # also a database that began at a higher level can go back
        fall_behind(c, 2, 1)
    upgrade_is_refused(c, 'node 2 (node2) runs an older version', level=2)
    eq(operations_of_load(c, 'mixed'), 101)
    restart(c, 2)
    settle(c)
    assert 'from 2 to 4' in c.coterie(2, 'cluster', 'upgrade').stdout
    eq(operations_of_load(c, 'raised'), 1)
    c.script('powercut', 3)
    release_refuses(c, 3, DB, old)
    c.boot(3)
    settle(c)


@test(timeout=600)
def quiet_rules_wait_for_the_last_node_of_0_5_0(c):
    rule = 'rule', 'add', 'team', 'mode', '/team', 'file=0664', 'quiet=yes'
    old = build_release(c, '0.5.0')
    with released(c, old):
        c.down()
        c.up()
    for node in ALL:
        restart(c, node)
        settle(c)
        assert 'cluster upgrade' in c.coterie(1, *rule, check=False).stderr
        if node < 3:
            upgrade_is_refused(c, 'node 3 (node3) runs an older version', level=3)
    assert 'from 3 to 4' in c.coterie(2, 'cluster', 'upgrade').stdout
    c.coterie(1, *rule)
    c.write(2, 'team', 'text')
    (c.mnt(3) / 'team').chmod(0o600)
    eq([(c.mnt(n) / 'team').stat().st_mode for n in ALL], [0o100664] * 3)
    settle(c)
    c.script('powercut', 3)
    release_refuses(c, 3, DB, old)
    c.down()
