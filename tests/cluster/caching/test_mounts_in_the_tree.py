"""What services rely on while other nodes work: mounts, working directories, cached names, events.

Node 1 uses all that the kernel has. Node 2 imitates Debian's Linux 6.1 and 6.12, and node 3 an
early 6.1, which cannot expire names."""
import collections
import contextlib
import errno
import json
import os
import re
import signal
import subprocess
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from daemon import process_state
from harness import at_least, at_most, eq, group_options, test, volume
from mount_users import RANDOM_NAMES
from syscalls import RENAME_EXCHANGE, renameat2
from watching import herald_of, stop_herald

group_options(__name__, seconds=70, long=True, serial_if_soak=True)

ALL = (1, 2, 3)
HANGS = 60
ROUNDS = 30
LIMIT = volume(200, 1200)  # seconds for a test
TOKEN_MS = 20000
# Losing a node takes token and consensus, which is more than the default stall_timeout here.
OPTIONS = ('--ack-timeout=%ds' % HANGS, '--stall-timeout=%ds' % (3 * HANGS))
KERNELS = {2: '--epoch=no', 3: '--expire=no'}
# differences.md allows ESTALE to a call that loses two races in a row while a directory moves.
# On a loaded machine that is 4 % of the renames of one directory by all nodes at once, and at most
# 0.4 % of other calls. The slack keeps chance from failing a short run.
STALE_RATE_RACING, STALE_RATE, STALE_SLACK = 0.12, 0.01, 5
SERVICE = Path(__file__).resolve().parent / 'mount_users.py'


def prepare(c, name):
    """Gives the nodes their kernels, once per cluster, and makes a directory for the test."""
    options = c.dir / 'daemon.options'
    for node, option in KERNELS.items() if '=no' not in options.read_text() else ():
        c.coterie(node, 'stop')
        options.write_text('\n'.join([*OPTIONS, option, '']))
        c.script('start', node, 'daemon')
        c.wait_primary(ALL, HANGS, synced=3)
    os.mkdir(c.mnt(1) / name)


class Part:
    """A role of mount_users.py in a node."""

    def __init__(self, stack, c, node, *argv):
        self.process = subprocess.Popen(
            ['nsenter', '-t', str(c.init_pid(node)), '-m', '-n', '-u', '-p', '--', sys.executable,
             str(SERVICE), *map(str, argv)], stdin=subprocess.PIPE, stdout=subprocess.PIPE,
            text=True)
        stack.callback(self.process.stdin.close)
        eq(self.line(), 'ready', 'node %d: %s' % (node, argv[0]))

    def line(self):
        return self.process.stdout.readline().strip()

    def signal(self):
        print(file=self.process.stdin, flush=True)

    def result(self):
        result = json.loads(self.line())
        eq(self.process.wait(), 0, 'exit status')
        return result


def services(stack, c, top, *probes):
    for name in ('app', 'private'):
        os.makedirs(c.mnt(1) / top / name)
    return [Part(stack, c, n, 'confine', '/mnt/' + top, *('/mnt/' + p for p in probes))
            for n in ALL]


def are_intact(parts, top):
    top = '/mnt/' + top
    for node, part in zip(ALL, parts):
        part.signal()
        eq(part.result(), {'mounts': [top + '/app', top + '/private'], 'cwd': top + '/app',
                           'errors': {}}, 'the service on node %d' % node)


def judge(c, tallies, success_rate, stale_rate=0):
    """Bounds the successes and ESTALE of service.Tally, as shares of all attempts."""
    attempts, successes = (sum(t[key] for t in tallies) for key in ('attempts', 'successes'))
    errors = sum((collections.Counter(t['errors']) for t in tallies), collections.Counter())
    stale = errors.pop('ESTALE', 0)
    c.notes.append('%d attempts, %d successes, %d ESTALE' % (attempts, successes, stale))
    eq(dict(errors), {}, 'errors')
    at_most(stale, STALE_SLACK + int(stale_rate * attempts) if stale_rate else 0, 'ESTALE')
    at_least(successes, max(1, int(success_rate * attempts)), 'successes')


def contend(c, name, step, paths, rounds, per_node=1):
    """All nodes repeat `step` at once, in the directory that has the services' mounts."""
    prepare(c, name)
    with contextlib.ExitStack() as stack:
        parts = services(stack, c, name, '%s/%s' % (name, paths[0]))
        writers = [Part(stack, c, n, 'repeat', step, '/mnt/%s/%s' % (name, path), rounds)
                   for n, path in zip(ALL, paths) for _ in range(per_node)]
        for writer in writers:
            writer.signal()
        judge(c, [w.result() for w in writers], 0)
        are_intact(parts, name)
    counters = [c.status(n)['counters'] for n in ALL]
    eq([k['invalidation_epochs'] for k in counters], [0, 0, 0], 'resets')
    c.notes.append('pauses so far: %s' % [k['lookup_pauses'] for k in counters])
    c.wait_equal(seconds=HANGS)


@test(timeout=LIMIT)
def quiet_paths_are_cached(c):
    prepare(c, 'quiet')
    os.makedirs(c.mnt(1) / 'quiet/b/c')
    c.write(1, 'quiet/b/c/file', 'x')
    for n in ALL:
        before = c.status(n)['counters']['fuse_requests']
        for _ in range(500):
            os.stat(c.mnt(n) / 'quiet/b/c/file')
            eq(os.path.exists(c.mnt(n) / 'quiet/b/c/missing'), False)
        requests = c.status(n)['counters']['fuse_requests'] - before
        at_most(requests, 50, 'requests for 1,000 calls on node %d' % n)
        c.notes.append('node %d: %d requests for 1,000 calls' % (n, requests))


@test(timeout=LIMIT)
def replaces_in_one_directory(c):
    contend(c, 'own', 'replace', ('a', 'b', 'c'), volume(ROUNDS, 400, soak=3334))
    for n in ALL:
        eq([c.read(n, 'own/' + name) for name in 'abc'], [c.read(1, 'own/a')] * 3)


@test(timeout=LIMIT)
def replaces_of_one_file(c):
    contend(c, 'one', 'replace_and_read', ('f',) * 3, volume(ROUNDS // 2, 200, soak=1667),
            per_node=2)
    eq(len({os.stat(c.mnt(n) / 'one/f').st_ino for n in ALL}), 1, 'inodes under the name')


@test(timeout=LIMIT)
def lock_directories(c):
    contend(c, 'dirs', 'lock_directory', ('lock',) * 3, volume(ROUNDS // 2, 200, soak=1667),
            per_node=2)
    eq([os.path.exists(c.mnt(n) / 'dirs/lock') for n in ALL], [False] * 3)


@test(timeout=LIMIT)
def racing_creates_give_no_error(c):
    contend(c, 'files', 'lock_file', ('lock',) * 3, volume(2 * ROUNDS, 800, soak=6667))


def rename_with_one_retry(c, old, new):
    """internals/exceptions.md allows ESTALE if the herald is seconds late, as under emulation."""
    try:
        os.rename(old, new)
    except OSError as error:
        if error.errno != errno.ESTALE:
            raise
        c.notes.append('a rename was repeated after ESTALE')
        c.wait(lambda: all(c.status(n)['notify']['queued'] == 0 for n in ALL), HANGS,
               'the heralds catch up')
        os.rename(old, new)


@test(timeout=LIMIT)
def mounts_move_with_their_directory(c):
    """Each node renames it in turn, within a directory and between two, while the services look at
    all its names. The old name is gone at once everywhere."""
    prepare(c, 'moves')
    os.mkdir(c.mnt(1) / 'moves/other')
    names = ['moves/a', 'moves/b', 'moves/other/c', 'moves/other/d']
    with contextlib.ExitStack() as stack:
        parts = services(stack, c, names[0], *names)
        lookers = [Part(stack, c, n, 'look', *('/mnt/' + name for name in names))
                   for n in ALL for _ in range(2)]
        moves = volume(ROUNDS // 2, 100, soak=1000)
        for i in range(moves):
            old, new = names[i % 4], names[(i + 1) % 4]
            mover = c.mnt(ALL[i // 3 % 3])
            rename_with_one_retry(c, mover / old, mover / new)
            if i % 3 == 2:
                eq([(os.path.exists(c.mnt(n) / old), os.path.exists(c.mnt(n) / new)) for n in ALL],
                   [(False, True)] * 3, 'after move %d' % i)
        eq([os.path.exists(c.mnt(n) / new) for n in ALL], [True] * 3)
        for looker in lookers:
            looker.signal()
        judge(c, [looker.result() for looker in lookers], 0)
        are_intact(parts, new)


@test(timeout=LIMIT)
def renames_raise_events(c):
    prepare(c, 'events')
    for writer, n in ((2, 1), (1, 2), (1, 3)):
        top = 'events/%d' % n
        here, there = c.mnt(writer) / top, c.mnt(n) / top
        os.makedirs(here / 'd0')
        with contextlib.ExitStack() as stack:
            watcher = Part(stack, c, n, 'watch', '/mnt/' + top)
            for i in range(volume(6, 20)):
                (here / 'tmp').write_text(str(i))
                os.rename(here / 'tmp', here / 'conf')
                eq([watcher.line(), watcher.line()], ['MOVED_FROM tmp', 'MOVED_TO conf'])
                eq((there / 'conf').read_text(), str(i))
            for i in range(2):
                eq([os.path.exists(there / ('d%d' % j)) for j in (i, i + 1)], [True, False])
                os.rename(here / ('d%d' % i), here / ('d%d' % (i + 1)))
                eq([watcher.line(), watcher.line()],
                   ['MOVED_FROM d%d' % i, 'MOVED_TO d%d' % (i + 1)])


@test(timeout=LIMIT)
def callers_outside_the_pid_namespace_get_no_error(c):
    """The daemon cannot tell these threads apart. Each round begins with cached names."""
    prepare(c, 'outside')

    def work(path, node, thread):
        for i in range(4):
            temporary = path.with_name('%d.%d' % (node, thread))
            temporary.write_text(str(i))
            os.rename(temporary, path)
            int(path.read_text())
            os.listdir(path.parent)
    for i in range(volume(3, 15, soak=100)):
        name = 'outside/%d/f' % i
        os.mkdir((c.mnt(1) / name).parent)
        c.write(1, name, '0')
        eq([c.read(n, name) for n in ALL], ['0'] * 3)
        with ThreadPoolExecutor(12) as pool:
            for done in [pool.submit(work, c.mnt(n) / name, n, k) for k in range(4) for n in ALL]:
                done.result()
        eq(len({os.stat(c.mnt(n) / name).st_ino for n in ALL}), 1, 'inodes under the name')
    c.notes.append('pauses so far: %s' % [c.status(n)['counters']['lookup_pauses'] for n in ALL])


@test(timeout=LIMIT)
def doctor_says_what_the_kernel_lacks(c):
    prepare(c, 'doctor')
    for node, words in ((2, 'IN_ATTRIB instead of IN_CREATE'), (3, 'cannot expire cached names')):
        said = c.coterie(node, 'doctor', check=False).stdout
        eq(words in said, True, said)


@contextlib.contextmanager
def late_heralds(c, nodes):
    """The heralds stand still, so that the moves in the block pile up."""
    pids = [stop_herald(c, n)[1] for n in nodes]
    try:
        yield
    finally:
        for pid in pids:
            os.kill(pid, signal.SIGCONT)


def move_and_list(here, listings):
    """A listing through an open descriptor passes the pause, and shows the new name."""
    os.rename(here / 'p/a', here / 'q/b')
    for listing in listings:
        eq([entry.name for entry in listing], ['b'])
    os.rename(here / 'q/b', here / 'q/c')
    os.rename(here / 'q/c', here / 'r/d')
    return 'r/d'


def move_with_parents(here, _):
    os.rename(here / 'p/a', here / 'q/b')
    os.rename(here / 'p', here / 'old')
    os.rename(here / 'q', here / 'p')
    os.rename(here / 'r', here / 'q')
    return 'p/b'


def move_and_remove_parent(here, _):
    os.rename(here / 'p', here / 'r/p')
    os.rename(here / 'r/p/a', here / 'a')
    os.rmdir(here / 'r/p')
    os.rmdir(here / 'r')
    return 'a'


def move_through_a_new_directory(here, _):
    os.mkdir(here / 'new')
    os.rename(here / 'q', here / 'old')  # keeps the herald until the end
    os.rename(here / 'p/a', here / 'new/a')
    os.rmdir(here / 'p')
    os.rename(here / 'new/a', here / 'old/a')
    os.rename(here / 'r', here / 'new')
    return 'old/a'


def exchange_back_and_forth(here, _):
    for _ in range(3):
        renameat2(here / 'p', here / 'r', RENAME_EXCHANGE)
    return 'r/a'


@test(timeout=LIMIT)
def mounts_follow_moves_that_pile_up(c):
    prepare(c, 'pile')
    for i, steps in enumerate((move_and_list, move_with_parents, move_and_remove_parent,
                               move_through_a_new_directory, exchange_back_and_forth)
                              * volume(1, 3, soak=12)):
        top, mover = 'pile/%d' % i, ALL[i // 5 % 3]
        others = [n for n in ALL if n != mover]
        here = c.mnt(mover) / top
        for name in ('p/first', 'q', 'r'):
            os.makedirs(here / name)
        with contextlib.ExitStack() as stack:
            parts = services(stack, c, top + '/p/first')
            for n, old, new in ((1, 'first', 'second'), (2, 'second', 'a')):  # starts the heralds
                os.rename(c.mnt(n) / top / 'p' / old, c.mnt(n) / top / 'p' / new)
            listings = [stack.enter_context(os.scandir(c.mnt(n) / top / 'q')) for n in others]
            for n in others:
                eq([os.path.exists(c.mnt(n) / top / name) for name in ('p/a', 'old', 'q', 'r')],
                   [True, False, True, True])
            with late_heralds(c, others):
                end = steps(here, listings)
            eq([os.path.exists(c.mnt(n) / top / end) for n in ALL], [True] * 3, steps.__name__)
            are_intact(parts, '%s/%s' % (top, end))


@test(timeout=LIMIT)
def mounts_survive_racing_moves(c):
    """All nodes try to rename the directory at once. A call that loses twice gets ESTALE."""
    prepare(c, 'race')
    with contextlib.ExitStack() as stack:
        parts = services(stack, c, 'race/a', 'race/a', 'race/b')
        movers = [Part(stack, c, n, 'repeat', 'move_there_and_back', '/mnt/race',
                       volume(ROUNDS, 250, soak=2000)) for n in ALL]
        for mover in movers:
            mover.signal()
        judge(c, [m.result() for m in movers], 0.3, STALE_RATE_RACING)
        name, = os.listdir(c.mnt(1) / 'race')
        eq([os.listdir(c.mnt(n) / 'race') for n in ALL], [[name]] * 3)
        are_intact(parts, 'race/' + name)


@test(timeout=LIMIT)
def mounts_survive_exchanges_beside_writers(c):
    """Node 2 exchanges two directories while the others replace files beside them. A call that is
    restarted twice gets ESTALE."""
    prepare(c, 'busy')
    here = c.mnt(2) / 'busy'
    os.makedirs(here / 'b/app')
    with contextlib.ExitStack() as stack:
        parts = services(stack, c, 'busy/a', 'busy/a', 'busy/b')
        others = [Part(stack, c, n, *role) for n in (1, 3) for role in (
            ('look', '/mnt/busy/a', '/mnt/busy/b'), ('keep_replacing', '/mnt/busy/file%d' % n))]
        for i in range(volume(ROUNDS, 120, soak=1000)):
            renameat2(here / 'a', here / 'b', RENAME_EXCHANGE)
            eq([os.path.exists(c.mnt(n) / 'busy' / 'ba'[i % 2] / 'private') for n in ALL],
               [True] * 3, 'after exchange %d' % i)
        for other in others:
            other.signal()
        for same_role in others[::2], others[1::2]:
            judge(c, [other.result() for other in same_role], 0.5, STALE_RATE)
        are_intact(parts, 'busy/a')


@test(timeout=LIMIT)
def mounts_move_into_new_directories(c):
    """The new parent is unknown to the other kernels, and the old one is removed at once.
    Nodes collide in the directory above, so new directories there are not cached by default."""
    prepare(c, 'fresh')
    rounds = volume(ROUNDS, 120, soak=1000)
    with contextlib.ExitStack() as stack:
        parts = services(stack, c, 'fresh/0/d')
        Part(stack, c, 3, 'watch', '/mnt/fresh')  # the herald replays mkdir and rmdir as well
        writer = Part(stack, c, 1, 'keep_replacing', '/mnt/fresh/file')
        for i in range(rounds):
            old, new = (c.mnt(2) / 'fresh' / str(j) for j in (i, i + 1))
            c.write(2, 'fresh/file', 'collides')
            os.mkdir(new)
            os.rename(old / 'd', new / 'd')
            os.rmdir(old)
            if i % 4 == 3:
                eq([list(filter(str.isdigit, os.listdir(c.mnt(n) / 'fresh'))) for n in ALL],
                   [[new.name]] * 3)
        writer.signal()
        judge(c, [writer.result()], 0.5, STALE_RATE)
        eq([os.path.exists(c.mnt(n) / 'fresh' / new.name / 'd') for n in ALL], [True] * 3)
        are_intact(parts, 'fresh/%d/d' % rounds)


@test(timeout=LIMIT)
def mounts_survive_a_swap_and_a_return(c):
    """A new version takes the directory's name, by two renames and then by exchanges. Then a node
    is away while names change."""
    prepare(c, 'swap')
    with contextlib.ExitStack() as stack:
        parts = services(stack, c, 'swap/current', 'swap/current/app', 'swap/new', 'swap/file')
        os.makedirs(c.mnt(1) / 'swap/new/app')
        eq([os.path.exists(c.mnt(n) / 'swap/new/app') for n in ALL], [True] * 3)
        os.rename(c.mnt(1) / 'swap/current', c.mnt(1) / 'swap/old')
        os.rename(c.mnt(1) / 'swap/new', c.mnt(1) / 'swap/current')
        eq([os.listdir(c.mnt(n) / 'swap/current') for n in ALL], [['app']] * 3)
        os.symlink('nowhere', c.mnt(1) / 'swap/link')
        for node, a, b in ((1, 'old', 'current'), (2, 'link', 'current'), (3, 'link', 'old')):
            renameat2(c.mnt(node) / 'swap' / a, c.mnt(node) / 'swap' / b, RENAME_EXCHANGE)
            holder = a if node == 2 else b
            eq([sorted(os.listdir(c.mnt(n) / 'swap' / holder)) for n in ALL],
               [['app', 'private']] * 3)
        c.script('kill', 3, 'corosync')
        c.script('start', 3, 'corosync')
        c.write(1, 'swap/file', 'new')
        c.wait_primary(ALL, HANGS, synced=3)
        eq(c.read(3, 'swap/file'), 'new')
        are_intact(parts, 'swap/old')


@test(timeout=LIMIT)
def mounts_survive_moves_onto_a_name_being_removed(c):
    """The invalidation of the removed name must not hit the directory that takes its place."""
    prepare(c, 'onto')
    with contextlib.ExitStack() as stack, ThreadPoolExecutor(1) as pool:
        parts = services(stack, c, 'onto/d')
        for i in range(volume(ROUNDS, 120, soak=1000)):
            here, there = (c.mnt(ALL[j % 3]) / 'onto' for j in (i, i + 1))
            os.mkdir(there / 'x')
            os.stat(here / 'x')
            removal = pool.submit(os.rmdir, there / 'x')
            time.sleep(i % 10 / 10000)
            os.rename(here / 'd', here / 'x')
            error = removal.exception()
            eq(not error or error.errno in (errno.ENOTEMPTY, errno.EBUSY), True, repr(error))
            os.rename(here / 'x', here / 'd')
        eq([os.listdir(c.mnt(n) / 'onto') for n in ALL], [['d']] * 3)
        are_intact(parts, 'onto/d')


@test(timeout=LIMIT)
def mounts_survive_a_switch_split_over_two_nodes(c):
    """One node moves `current` away while another moves `new` there. The second kernel still has
    the old directory under that name, and must not take it for replaced."""
    prepare(c, 'switch')
    with contextlib.ExitStack() as stack, ThreadPoolExecutor(1) as pool:
        parts = [services(stack, c, 'switch/' + name) for name in ('current', 'new')]
        for i in range(volume(ROUNDS // 2, 100, soak=1000)):
            here, there = (c.mnt(ALL[j % 3]) / 'switch' for j in (i, i + 1))
            away = pool.submit(os.rename, there / 'current', there / 'old')
            time.sleep(i % 10 / 10000)
            try:
                os.rename(here / 'new', here / 'current')
            except OSError as e:
                eq(e.errno, errno.ENOTEMPTY)
                away.result()
                rename_with_one_retry(c, here / 'new', here / 'current')
            away.result()
            eq([sorted(os.listdir(c.mnt(n) / 'switch/old')) for n in ALL], [['app', 'private']] * 3)
            os.rename(here / 'current', here / 'new')
            os.rename(here / 'old', here / 'current')
        eq([sorted(os.listdir(c.mnt(n) / 'switch')) for n in ALL], [['current', 'new']] * 3)
        are_intact(parts[0], 'switch/current')
        are_intact(parts[1], 'switch/new')


@test(timeout=LIMIT)
def mounts_survive_random_work(c):
    """All nodes rename, exchange, make and remove a few names in two parents. Two of these are the
    services' directories, which are never empty and so cannot be removed or replaced."""
    def inodes_on(node):
        paths = {name: c.mnt(node) / 'random' / name for name in RANDOM_NAMES}
        return {path.stat().st_ino: name for name, path in paths.items() if path.exists()}
    prepare(c, 'random')
    tops = ('p/a', 'q/b')
    tallies = []
    with contextlib.ExitStack() as stack:
        parts = {top: services(stack, c, 'random/' + top) for top in tops}
        before = inodes_on(1)
        for burst in range(volume(ROUNDS // 20, 10, soak=80)):
            workers = [Part(stack, c, n, 'repeat', 'random_step', '/mnt/random', 50) for n in ALL]
            for worker in workers:
                worker.signal()
            tallies += [worker.result() for worker in workers]
            after = [inodes_on(n) for n in ALL]
            eq(after, [after[0]] * 3, 'after burst %d' % burst)
        judge(c, tallies, 0.1, STALE_RATE)
        for ino, top in before.items():
            are_intact(parts[top], 'random/' + after[0][ino])


@test(timeout=LIMIT)
def a_late_replay_leaves_no_stale_name(c):
    """The directory is moved, removed and replaced by a file before its move is replayed."""
    prepare(c, 'late')
    here, others = c.mnt(1) / 'late', (2, 3)
    os.mkdir(here / 'first')
    for old, new in (('first', 'a'), ('a', 'b')):  # starts the heralds
        eq([os.path.isdir(c.mnt(n) / 'late' / old) for n in others], [True] * 2)
        os.rename(here / old, here / new)
    eq([os.path.isdir(c.mnt(n) / 'late/b') for n in others], [True] * 2)
    with late_heralds(c, others):
        os.rename(here / 'b', here / 'c')
        os.rmdir(here / 'c')
        c.write(1, 'late/c', 'a file')
    eq([c.read(n, 'late/c') for n in ALL], ['a file'] * 3)


@test(timeout=LIMIT)
def mounts_survive_moves_at_two_levels(c):
    """Node 3 replays moves inside a directory while its own rename of that waits for node 2: the
    tree has the new name by then, and its kernel the old one."""
    prepare(c, 'levels')
    inside, outside = c.mnt(1) / 'levels/old', c.mnt(3) / 'levels'
    with contextlib.ExitStack() as stack, ThreadPoolExecutor(1) as pool:
        parts = services(stack, c, 'levels/old/a')
        os.rename(inside / 'a', inside / 'b')  # starts the heralds
        eq([os.listdir(c.mnt(n) / 'levels/old') for n in ALL], [['b']] * 3)
        # Signalled directly, because a herald that stands still for 5 s is replaced.
        status = Path('/proc/%d/status' % herald_of(c, 2)[1]).read_text()
        daemon = int(re.search(r'^PPid:\s(\d+)', status, re.M)[1])
        with contextlib.ExitStack() as stopped:
            with late_heralds(c, [3]):
                os.rename(inside / 'b', inside / 'c')
                os.rename(inside / 'c', inside / 'd')
                os.kill(daemon, signal.SIGSTOP)
                stopped.callback(os.kill, daemon, signal.SIGCONT)
                c.wait(lambda: process_state(daemon) == 'T', HANGS, 'the daemon has stopped')
                outer = pool.submit(os.rename, outside / 'old', outside / 'new')
                c.wait(lambda: (c.mnt(1) / 'levels/new').exists(), HANGS, 'the rename is applied')
            time.sleep(1)  # long enough for replays that cannot succeed to give up
        outer.result()
        eq([[(c.mnt(n) / 'levels/new' / name).exists() for name in 'bcd'] for n in ALL],
           [[False, False, True]] * 3)
        are_intact(parts, 'levels/new/d')
