"""Temporary names in a cluster: two operations per replace, and what other nodes see of it."""
import errno
import json
import os
import signal
import threading
from concurrent.futures import ThreadPoolExecutor

from cluster import TWO_NODE, on
from harness import eq, fails, group_options, test
from replacing import costs, description, operations, prepare, replace, reserve_numbers, start
from syscalls import RENAME_NOREPLACE, renameat2
from test_stalled_ring import be_impatient, error_of, recover, results
from watching import TOLD, Watcher

group_options(__name__, seconds=70)

ALL = (1, 2, 3)
OPTIONS = ['--gather-time=60s', '--ack-timeout=60s']
TOKEN_MS = 6000  # long enough for a stopped corosync to remain a member


def begin(c, name):
    """A new directory that is not empty, as each node sees it."""
    nodes = range(1, c.count + 1)
    c.wait_primary(nodes, 60, synced=c.count)
    c.coterie(1, 'set', 'temp_names=*.tmp.*')
    (c.mnt(1) / name).mkdir()
    (c.mnt(1) / name / 'f').write_text('old')
    for n in nodes:
        reserve_numbers(c.mnt(n))
    return [c.mnt(n) / name for n in nodes]


def assert_same(dirs, *names):
    for name in ('.',) + names:
        for other in dirs[1:]:
            eq(description(other / name), description(dirs[0] / name), name)


@test(timeout=300)
def a_replace_is_two_operations(c):
    one, two, three = dirs = begin(c, 'replace')
    (one / 'sub').mkdir()
    assert_same(dirs, 'f', 'sub')
    with costs(c.mnt(1)):
        f = start(one / 'f.tmp.1', b'new')
        ino = os.fstat(f.fileno()).st_ino
        eq(sorted(os.listdir(one)), ['f', 'f.tmp.1', 'sub'])
        eq(sorted(os.listdir(two)), ['f', 'sub'])
    with costs(c.mnt(1), adopt=1, rename=1):
        f.close()
        eq((two / 'f.tmp.1').read_text(), 'new')
        os.rename(one / 'f.tmp.1', one / 'f')
    eq(((three / 'f').read_text(), (three / 'f').stat().st_ino), ('new', ino))
    assert_same(dirs, 'f')
    with costs(c.mnt(2), adopt=2, rename=1, link=1), \
            start(two / 'a.tmp.1', b'moved'), start(two / 'b.tmp.1', b'linked'):
        renameat2(two / 'a.tmp.1', two / 'sub/a', RENAME_NOREPLACE)
        os.link(two / 'b.tmp.1', two / 'sub/b')
    assert_same(dirs, 'sub', 'sub/a', 'sub/b', 'b.tmp.1')
    with costs(c.mnt(1), adopt=300, rename=300):  # more than two batches of inode numbers
        for i in range(300):
            replace(one / 'f', b'%d' % i)
            eq((two / 'f').read_text(), str(i))


@test(timeout=300)
def all_nodes_use_one_temporary_name(c):
    dirs = begin(c, 'contended')

    def write(n):
        temporary = dirs[n] / 'f.tmp.1'
        for i in range(60):
            try:
                f = start(temporary, b'%d %3d\n' % (n, i) * 50)
            except FileExistsError:  # another node has published that name
                continue
            try:
                f.close()
            except FileExistsError:
                temporary.unlink()
            else:
                temporary.rename(dirs[n] / 'f')
            lines = (dirs[n] / 'f').read_bytes().splitlines()
            eq((len(lines), len(set(lines))), (50, 1))
    replace(dirs[0] / 'f', b'first\n' * 50)
    with ThreadPoolExecutor(3) as pool:
        list(pool.map(write, range(3)))
    assert_same(dirs, 'f')
    eq(os.listdir(dirs[0]), ['f'])


@test(timeout=300)
def a_clash_loses_no_bytes(c):
    one, two, three = dirs = begin(c, 'clash')
    f = start(one / 'f.tmp.1', b'one')
    ino = os.fstat(f.fileno()).st_ino
    prepare(two / 'f.tmp.1', b'two')
    fails(errno.EEXIST, f.close)
    eq([(d / 'f.tmp.1').read_text() for d in dirs], ['one', 'two', 'two'])
    aside = 'f.tmp.1.conflict-%d' % ino
    for d in dirs:
        eq((sorted(os.listdir(d)), (d / aside).read_text()), (['f', 'f.tmp.1', aside], 'one'))
    c.coterie(1, 'restart', '--within', 120)
    os.rename(one / 'f.tmp.1', one / 'first')
    eq(((one / 'f.tmp.1').read_text(), (one / aside).exists()), ('two', False))
    os.rename(two / 'f.tmp.1', two / 'second')
    eq({p.name: p.read_text() for p in three.iterdir()},
       {'f': 'old', 'first': 'one', 'second': 'two'})
    assert_same(dirs, 'first', 'second')


@test(timeout=300)
def another_node_moves_or_removes_the_directory(c):
    one, two, _ = begin(c, 'parents')
    for name in ('moved/other', 'removed/other', 'empty'):
        (one / name).mkdir(parents=True)
    with start(one / 'moved/f.tmp.1', b'bytes'), start(one / 'empty/f.tmp.1', b'bytes'):
        os.rename(two / 'moved', two / 'there')
        fails(errno.ENOTEMPTY, os.rmdir, two / 'empty')
    eq((two / 'there/f.tmp.1').read_text(), 'bytes')
    f = start(one / 'removed/f.tmp.1', b'bytes')
    os.rmdir(two / 'removed/other')
    os.rmdir(two / 'removed')
    fails(errno.ESTALE, f.close)
    eq(sorted(os.listdir(one)), ['empty', 'f', 'there'])


@test(timeout=300)
def watchers_get_the_usual_events(c):
    """Under the default setting, for sed and for a program that sets no attributes."""
    begin(c, 'watched')
    c.coterie(1, 'set', 'temp_names=')
    usual = {'CREATE', 'MODIFY', 'CLOSE_WRITE', 'MOVED_FROM', 'MOVED_TO'}
    writer = ('import os; name = "f.tmp.%d" % os.getpid(); f = open(name, "x"); f.write("new"); '
              'f.close(); os.rename(name, "f")')
    for argv, wanted in ((['python3', '-c', writer], usual),
                         (['sed', '-i', 's/new/newer/', 'f'], usual | {'ATTRIB'})):
        before = operations(c.mnt(1))
        with Watcher(c, 2, 'watched') as watcher:
            c.inside(1, 'env', '-C', '/mnt/watched', *argv)
            heard = {flag for event in watcher.wait_for('MOVED_TO', 'f') for flag in event[1]}
            eq(heard & TOLD, wanted, argv[0])
        eq(operations(c.mnt(1))['create'], before['create'])


@test(timeout=300)
def locks_follow_the_file(c):
    begin(c, 'locked')
    script = ('cd /mnt/locked; exec 9>f.tmp.1; flock 9; mv f.tmp.1 f; '
              'if flock -n f true; then echo free; else echo held; fi')
    eq(c.inside(1, 'sh', '-ec', script).stdout, 'held\n')


@test(timeout=300)
def the_quorum_is_lost_before_the_rename(c):
    one, two, _ = begin(c, 'cut')
    prepare(one / 'kept.tmp.1', b'kept')
    c.script('partition', '1', '2,3')
    c.wait_not_primary(1, 60)
    c.wait(lambda: c.is_refused(1), 120, 'node 1 refuses writes')
    fails(errno.EROFS, prepare, one / 'new.tmp.1', b'')
    fails(errno.EROFS, os.rename, one / 'kept.tmp.1', one / 'kept')
    c.wait_primary((2, 3), 60, synced=2)
    (two / 'meanwhile').write_text('x')
    c.script('heal')
    c.wait_primary(ALL, 60, synced=3)
    os.rename(one / 'kept.tmp.1', one / 'kept')
    eq({p.name: p.read_text() for p in two.iterdir()},
       {'f': 'old', 'kept': 'kept', 'meanwhile': 'x'})


def rename_in_a_stall(c, three):
    corosync = int(c.script('pid', 3, 'corosync').stdout)

    def stall_and_rename():
        os.utime(three)  # a call that follows within a moment is sent without an echo
        os.kill(corosync, signal.SIGSTOP)
        stopped.set()
        os.rename(three / 'f.tmp.1', three / 'f')
    stopped = threading.Event()
    with ThreadPoolExecutor(1) as pool:
        try:
            calls = [pool.submit(error_of, stall_and_rename)]
            c.wait(lambda: stopped.is_set() and c.status(3)['requests'], 30, 'the rename waits')
            be_impatient(c)
            (error,) = results(calls)
            eq(((three / 'f.tmp.1').read_text(), (three / 'f').exists()), ('bytes', False))
        finally:
            c.script('cont', 3, 'corosync')
    recover(c)
    return error


@test(timeout=300)
def a_rename_happens_after_its_eio(c):
    *_, three = dirs = begin(c, 'late')
    prepare(three / 'f.tmp.1', b'bytes')
    os.unlink(three / 'f')
    while (error := rename_in_a_stall(c, three)) == 'EROFS':  # too late to be admitted
        eq((dirs[0] / 'f').exists(), False)
    eq(error, 'EIO')
    (name,) = os.listdir(dirs[0])
    c.notes.append('after the stall: ' + name)
    for other in ('f', 'f.tmp.1'):
        eq((three / other).exists(), other == name, other)
    c.wait(lambda: description(three / name) == description(dirs[0] / name), 20, 'equal files')


@test(timeout=300)
def a_newcomer_gets_the_setting(c):
    begin(c, 'stopped')
    c.coterie(1, 'stop')
    c.coterie(2, 'set', 'temp_names=common,*.new')
    c.coterie(2, 'sync', '--checkpoint')
    c.coterie(3, 'sync', '--checkpoint')
    c.script('start', 1, 'daemon')
    c.wait_primary(ALL, 60, synced=3)
    c.wait_equal()
    eq(c.coterie(1, 'get', 'temp_names').stdout, 'common,*.new\n')


@test(timeout=300)
@on(TWO_NODE)
def a_discarded_replace_is_a_conflict_record(c):
    one, two = begin(c, 'split')
    prepare(two / 'waiting.tmp.1', b'waiting')
    c.script('partition', 1, 2)
    c.wait_primary((1, 2), 60, synced=1)
    replace(two / 'f', b'loser')
    c.coterie(2, 'set', 'temp_names=*.tmp.*,*.loser')
    for i in range(20):
        (one / 'winner').write_text(str(i))
    while c.status(1)['adopted'] <= c.status(2)['adopted']:
        c.coterie(1, 'stop')
        c.boot(1)
        c.wait_primary([1], 60, 1)
    c.script('heal')
    c.wait_primary((1, 2), 60, synced=2)
    eq((two / 'f').read_text(), 'old')
    os.rename(two / 'waiting.tmp.1', two / 'waiting')
    records = json.loads(c.coterie(2, 'conflicts', '--json').stdout)
    eq(sorted((r['path'], r['contested']) for r in records),
       [('/split/f', False), ('temp_names', False)])
    c.coterie(2, 'conflicts', 'apply', '--all', '--expose')
    eq([(one / name).read_text() for name in ('f', 'waiting')], ['loser', 'waiting'])
    eq(c.coterie(1, 'get', 'temp_names').stdout, '*.tmp.*,*.loser\n')
