"""Feature levels and splits in a new cluster, beside the real programs of the last release."""
from cluster import TWO_NODE, on
from harness import eq, test
from upgrades import ALL, build_release, install, released, restart, settle, start_released

TOKEN_MS = 1000


@test(timeout=600)
def a_new_cluster_has_the_newest_level_and_takes_the_last_release(c):
    assert [c.status(n)['feature_level'] for n in ALL] == [4, 4, 4]
    assert 'already' in c.coterie(1, 'cluster', 'upgrade').stdout
    assert 'coterie cluster upgrade' in c.coterie(1, 'set', 'feature_level=1', check=False).stderr
    c.write(1, 'a', 'a')
    with released(c):
        restart(c, 3, wipe=True)
    settle(c)
    c.write(3, 'b', 'b')
    eq((c.read(3, 'a'), c.read(2, 'b')), ('a', 'b'))


@test(timeout=240)
@on(TWO_NODE)
def changes_that_lose_against_the_last_release_are_saved(c):
    start_released(c)
    c.write(1, 'conf', 'old')
    restart(c, 2)
    settle(c)
    c.script('partition', 1, 2)
    c.wait_primary([1, 2], 60, 1)
    c.write(2, 'mine', 'mine')
    for i in range(10):  # the side with more operations wins
        c.write(1, f'theirs{i}', '')
    c.write(1, 'conf', 'theirs')
    c.script('heal')
    c.wait_primary([1, 2], 60, 2)
    assert not (c.mnt(2) / 'mine').exists()
    c.coterie(2, 'conflicts', 'apply', '--all')
    found = (c.read(1, 'mine'), c.read(1, 'conf'))
    assert found == ('mine', 'theirs'), found


@test(timeout=240)
@on(TWO_NODE)
def both_sides_of_a_split_are_still_running_after_an_upgrade(c):
    """So the side with more operations stays, although only the other one has written since."""
    installed = c.dir.parent / 'installed'
    install(build_release(c), installed)
    with released(c, installed):
        c.down()
        c.up()
    c.script('partition', 1, 2)
    c.wait_primary([1, 2], 60, 1)
    for i in range(20):
        c.write(1, f'many{i}', '')
    install(c.bin, installed)
    for node in 1, 2:
        c.coterie(node, 'restart', '--within', 120)
    c.wait_primary([1, 2], 60, 1)
    c.write(2, 'few', '')
    c.script('heal')
    c.wait_primary([1, 2], 60, 2)
    eq([(c.mnt(2) / name).exists() for name in ('many19', 'few')], [True, False])
