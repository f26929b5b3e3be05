"""Path rules on three nodes: races get one answer, and every kernel shows it."""
import json
import os
import stat
import tarfile
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from errno import EACCES, EEXIST, ENOENT
from pathlib import Path

from cluster import TWO_NODE, on
from harness import at_least, eq, fails, test
from watching import Watcher

ALL = (1, 2, 3)
OPTIONS = ['--ack-timeout=60s']  # nobody is expelled only because the machine is slow
ROUNDS = 40


def begin(c, name, *rule, dirs=()):
    """A new directory with a rule, as each node sees it."""
    nodes = range(1, c.count + 1)
    c.wait_primary(nodes, 60, synced=c.count)
    for sub in ('', *dirs):
        (c.mnt(1) / name / sub).mkdir()
    if rule:
        c.coterie(2, 'rule', 'add', name, *rule, '--fix')
    return [c.mnt(n) / name for n in nodes]


def outcome(call, *args):
    try:
        call(*args)
    except OSError as e:
        return e.errno
    return 0


def race(*calls):
    start = threading.Barrier(len(calls))

    def run(call):
        start.wait()
        return outcome(call)
    with ThreadPoolExecutor(len(calls)) as pool:
        return list(pool.map(run, calls))


def remove_database(c, node):
    c.inside(node, 'sh', '-c', 'rm -r /var/lib/coterie/tree.db*')


def mode_of(path):
    return stat.S_IMODE(os.stat(path).st_mode)


@test(timeout=300)
def one_of_three_creators_wins(c):
    one, two, three = dirs = begin(c, 'ids', 'unique', '/ids/*/*.conf', dirs='abc')
    c.coterie(1, 'set', 'temp_names=*.tmp')
    for i in range(ROUNDS):
        name = '%d.conf' % i
        (two / 'b/new.tmp').write_text('2')
        (three / 'c/new').write_text('3')
        results = race(lambda: (one / 'a' / name).write_text('1'),
                       lambda: os.rename(two / 'b/new.tmp', two / 'b' / name),
                       lambda: os.link(three / 'c/new', three / 'c' / name))
        eq(sorted(results), [0, EEXIST, EEXIST])
        for d in dirs:
            eq([(d / sub / name).exists() for sub in 'abc'], [r == 0 for r in results])
        os.unlink(three / 'c/new')
    c.wait_equal()


@test(timeout=300)
def a_transaction_races_with_a_creator(c):
    _, two, _ = begin(c, 'txn', 'unique', '/txn/*/*', dirs='abc')
    for i in range(8):
        def put(node, sub):
            done = c.coterie(node, 'put', '/mnt/txn/%s/%d' % (sub, i), check=False)
            if done.returncode:
                eq('a rule makes this name unique' in done.stderr, True, done.stderr)
                raise OSError(EEXIST, done.stderr)

        def create():
            time.sleep(0.005 * i)  # varies who comes first
            (two / 'b' / str(i)).touch()
        eq(sorted(race(lambda: put(1, 'a'), create, lambda: put(3, 'c'))), [0, EEXIST, EEXIST])


@test(timeout=300)
def a_move_leaves_no_gap_for_a_creator(c):
    one, two, three = begin(c, 'move', 'unique', '/move/*/*', dirs='abcd')
    for i in range(ROUNDS):
        name = str(i)
        (one / 'a' / name).write_text('guest')
        results = race(lambda: os.rename(one / 'a' / name, one / 'b' / name),
                       lambda: os.rename(two / 'a' / name, two / 'c' / name),
                       lambda: (three / 'd' / name).write_text('intruder'))
        eq((sorted(results[:2]), results[2]), ([0, ENOENT], EEXIST))


@test(timeout=300)
def a_new_rule_races_with_its_violation(c):
    one, two, _ = begin(c, 'late', dirs='ab')
    for i in range(6):
        name, added = str(i), []
        (one / 'a' / name).write_text('')

        def violate():
            time.sleep(0.004 * i)  # varies who comes first
            (two / 'b' / name).write_text('')
        results = race(violate, lambda: added.append(
            c.coterie(3, 'rule', 'add', 'late' + name, 'unique', '/late/*/' + name, check=False)))
        eq((results[0], added[0].returncode) in ((0, 1), (EEXIST, 0)), True, added[0].stderr)


@test(timeout=300)
def every_kernel_shows_a_forced_mode_at_once(c):
    dirs = begin(c, 'modes', 'mode', '/modes/priv', 'file=0600', dirs=['priv'])
    for i in range(ROUNDS):
        origin = dirs[i % 3]
        (origin / 'f').write_text('secret')
        opened = [open(d / 'f') for d in dirs]
        eq([mode_of(f.fileno()) for f in opened], [0o644] * 3)
        os.rename(origin / 'f', origin / 'priv/f')
        eq([mode_of(f.fileno()) for f in opened], [0o600] * 3)
        for f in opened:
            f.close()
    eq([mode_of(d / 'priv/f') for d in dirs], [0o600] * 3)
    c.coterie(1, 'rule', 'add', 'modes', 'mode', '/modes/priv', 'file=0400', '--replace', '--fix')
    eq([mode_of(d / 'priv/f') for d in dirs], [0o400] * 3)


@test(timeout=300)
def only_its_node_renews_a_lock(c):
    dirs = begin(c, 'locks', 'lock', '/locks/*', 'after=1h')
    for i in range(ROUNDS // 2):
        results = race(*[(d / 'l').mkdir for d in dirs])
        eq(sorted(results), [0, EEXIST, EEXIST])
        eq([outcome(os.utime, d / 'l') for d in dirs], [r and EACCES for r in results])
        eq([outcome(os.utime, d / 'l', (0, 0)) for d in dirs], [EACCES] * 3)
        (dirs[i % 3] / 'l').rmdir()


@test(timeout=300)
def a_renewal_races_with_two_breakers(c):
    one, two, three = dirs = begin(c, 'break', 'lock', '/break/*', 'after=1ms')
    for i in range(ROUNDS):
        (one / 'l').mkdir()
        first = (one / 'l').stat().st_ino
        time.sleep(0.003)
        results = race(lambda: os.utime(one / 'l'), lambda: os.utime(two / 'l', (0, 0)),
                       lambda: os.utime(three / 'l', (0, 0)))
        broken = results[1:].count(0)
        eq(broken <= 1 and (results[0] == 0 or broken == 1), True, results)
        eq([(d / 'l').exists() for d in dirs], [not broken] * 3)
        if broken:
            (two / 'l').mkdir()
            eq((one / 'l').stat().st_ino > first, True)
            fails(EACCES, os.utime, one / 'l')
        (three / 'l').rmdir()


@test(timeout=300)
def watchers_on_every_node_see_a_lock_broken(c):
    one, two, _ = begin(c, 'watched', 'lock', '/watched/*', 'after=1ms')
    (one / 'l').mkdir()
    with Watcher(c, 1, 'watched') as holder, Watcher(c, 2, 'watched') as breaker:
        c.wait(lambda: outcome(os.utime, two / 'l', (0, 0)) == 0, 60, 'the lock is broken')
        holder.wait_for('DELETE', 'l', 60)
        breaker.wait_for('DELETE', 'l', 60)


@test(timeout=300)
def a_dead_nodes_lock_is_broken_and_a_newcomer_gets_the_rules(c):
    one, two, _ = begin(c, 'dead', 'lock', '/dead/*', 'after=2s')
    (one / 'kept').mkdir()
    taken = time.monotonic()
    (c.mnt(3) / 'dead/l').mkdir()
    c.shutdown(3)
    c.wait_primary((1, 2), 60, synced=2)
    c.wait(lambda: outcome(os.utime, two / 'l', (0, 0)) == 0, 60, 'the lock is broken')
    at_least(time.monotonic() - taken, 2, 'a lock is never broken early')
    (two / 'l').mkdir()
    remove_database(c, 3)
    c.boot(3)
    c.wait_primary(ALL, 60, synced=3)
    c.wait_equal()
    eq(c.coterie(3, 'rule', 'list').stdout, c.coterie(1, 'rule', 'list').stdout)
    fails(EACCES, os.utime, c.mnt(3) / 'dead/l')
    os.utime(one / 'kept')
    c.wait(lambda: outcome(os.utime, c.mnt(3) / 'dead/l', (0, 0)) == 0, 60, 'the newcomer breaks')
    c.wait_equal()


@test(timeout=300)
def an_imported_database_founds_a_cluster(c):
    db = '/var/lib/coterie/tree.db'
    with tarfile.open(Path(__file__).parents[2] / 'data/pmxcfs/databases.tar.xz') as archive:
        archive.extractall(c.dir / 'samples')
    for n in ALL:
        c.coterie(n, 'stop')
        remove_database(c, n)
    c.coterie(2, 'import', 'pmxcfs', c.dir / 'samples/wal/config.db', '--db', db)
    c.coterie(2, 'cluster', 'init', '--db', db)
    c.boot(*ALL)
    c.wait_primary(ALL, 60, synced=3)
    c.wait_equal()
    lock = 'priv/lock/ha_agent_cedar_lock'
    later = (2 ** 32 - 1,) * 2
    eq([outcome(os.utime, c.mnt(n) / lock, later) for n in ALL], [EACCES, EACCES, 0])
    fails(EEXIST, c.write, 1, 'nodes/birch/lxc/100.conf', '')


@test(timeout=300)
@on(TWO_NODE)
def a_discarded_rule_is_a_conflict_record(c):
    one, two = begin(c, 'split', 'lock', '/split/*', 'after=1h')
    c.script('partition', 1, 2)
    c.wait_primary((1, 2), 60, synced=1)
    c.coterie(2, 'rule', 'add', 'loser', 'plain', '/loser')
    (two / 'lock').mkdir()
    for i in range(20):
        (one / 'winner').write_text(str(i))
    while c.status(1)['adopted'] <= c.status(2)['adopted']:
        c.coterie(1, 'stop')
        c.boot(1)
        c.wait_primary([1], 60, 1)
    c.script('heal')
    c.wait_primary((1, 2), 60, synced=2)
    eq(c.coterie(2, 'rule', 'list').stdout, 'split  lock /split/* after=3600s\n')
    os.symlink('x', c.mnt(2) / 'loser')
    records = {r['path']: r for r in json.loads(c.coterie(2, 'conflicts', '--json').stdout)}
    kept = json.loads(c.coterie(2, 'conflicts', '--kept', '--json').stdout)
    eq((sorted(records), [r['path'] for r in kept]), (['/'], ['/split/lock']))
    eq('plain /loser' in c.coterie(2, 'conflicts', 'show', records['/']['id']).stdout, True)
