"""A member whose files are older or read-only, or whose healing or repair was interrupted."""
import os
import shutil

import damage
from damage import DB, file_of, start, start_ok, status, stop, wait_reason, wait_whole
from harness import eq, test
from test_healing import assert_healed, damage_key, prepare
from upgrades import put_in_place, unpacked

OPTIONS = damage.OPTIONS
TOKEN_MS = 3000
DIRECTORY = os.path.dirname(DB)


def stop_damaged(c):
    stop(c, 2)
    shutil.rmtree(file_of(c, 2, '-aside'), ignore_errors=True)
    damage_key(c, 2)


def wait_killed(c):
    c.wait(lambda: not damage.is_running(c, 2), 20, 'the daemon is killed')


@test(timeout=300)
def an_unfinished_copy_does_not_block_healing(c):
    prepare(c)
    stop_damaged(c)
    start(c, 2, failpoints='heal.kill=EIO@2')
    wait_killed(c)
    filler = file_of(c, 2).parent / 'filler'
    size = shutil.disk_usage(filler.parent).free - (3 << 19)
    c.inside(2, 'fallocate', '-l', str(size), DIRECTORY + '/filler')
    start_ok(c, 2)
    c.wait(file_of(c, 2, '-aside/latest').exists, 20, lambda: c.reason(2))
    filler.unlink()
    assert_healed(c, 2)


@test(timeout=300)
def an_older_database_catches_up(c):
    prepare(c)
    stop(c, 2)
    older = file_of(c, 2).read_bytes()
    start_ok(c, 2)
    wait_whole(c)
    c.write(2, 'conf', 'new')
    stop(c, 2)
    file_of(c, 2).write_bytes(older)
    eq('is older than its log' in c.coterie(2, 'check', DB, check=False).stdout, True)
    start_ok(c, 2, '--heal=no')
    wait_whole(c)
    eq(c.read(2, 'conf'), 'new')
    damage.kill(c, 2)
    c.coterie(2, 'check', DB)
    start_ok(c, 2)


@test(timeout=300)
def a_read_only_filesystem_is_not_healed(c):
    prepare(c)
    stop(c, 2)
    c.inside(2, 'mount', '-o', 'remount,bind,ro', DIRECTORY)
    start_ok(c, 2)
    wait_reason(c, 2, 'is on a read-only filesystem')
    c.write(1, 'conf', 'new')
    eq((c.read(2, 'conf'), c.is_refused(2), status(c, 2)['store']['healing']), ('old', True, False))
    eq(status(c, 2)['store']['failed'], True)
    advice = c.coterie(2, 'status', check=False).stdout
    assert 'coterie doctor' in advice and 'check corosync' not in advice, advice
    c.inside(2, 'mount', '-o', 'remount,bind,rw', DIRECTORY)
    c.coterie(2, 'restart')
    wait_whole(c)


@test(timeout=300)
def a_killed_repair_of_removed_files_heals(c):
    prepare(c)
    stop(c, 2)
    start_ok(c, 2, failpoints='store.repair.kill=EIO@3')
    wait_whole(c)
    c.inside(2, 'sh', '-c', 'rm -r %s*' % DB)
    c.coterie(2, 'scrub', check=False)
    wait_killed(c)
    start_ok(c, 2)
    assert_healed(c, 2)
    eq([file_of(c, 2, s).exists() for s in ('-aside', '-repair', '-damaged')], [True, False, False])


@test(timeout=300)
def a_healing_that_0_3_0_began_is_finished(c):
    with unpacked('0.3.0', 'healing') as stored:
        for node in 2, 1, 3:
            put_in_place(c, node, stored / ('step3' if node == 2 else str(node)))
        c.boot(1, 3)
        for step in (3, 6, 10):  # committed; the log is missing; the database is missing
            put_in_place(c, 2, stored / f'step{step}')
            c.coterie(2, 'check', DB)
            start_ok(c, 2)
            assert_healed(c, 2, key=(stored / 'expected/key').read_bytes())
            damaged = (stored / f'expected/damaged-{step}.db').read_bytes()
            eq(file_of(c, 2, '-aside/latest/tree.db').read_bytes() == damaged, True, step)
