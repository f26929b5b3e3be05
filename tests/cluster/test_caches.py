"""What a node's kernel has cached, while another node changes it: never stale after the acknowledgement, never asked for without a reason, and no lock of
the kernel's is waited for for ever."""
import collections
import errno
import json
import os
import subprocess
import sys
import time
from pathlib import Path

from cluster import Running
from harness import at_least, at_most, eq, group_options, test, volume
from hostile import LOOKERS, ROLES, Shared
from machine import need_program

# Overloads every processor on purpose.
group_options(__name__, long=['nothing_is_stale_under_hostile_load'], serial=True)

ALL = (1, 2, 3)
ROUNDS = volume(300, 3000, soak=50000)
BUSY_ROUNDS = 25
HANGS = 60  # seconds after which something hangs: what is waited for takes one at most, on a machine that has nothing else to do
LIMIT = 300  # of a test, likewise
ATTEMPTS = 20
HOSTILE = Path(__file__).parent / 'hostile.py'
# Writes are gathered, and a member that is stopped is waited for, for as long as the test takes, however slow the machine.
TOKEN_MS = 10000  # no node is lost because the machine stood still for a while: what waits for that does not belong here
OPTIONS = ('--gather-time=%ds' % HANGS, '--ack-timeout=%ds' % HANGS)


def counters(c, node):
    return c.status(node)['counters']


def reclaimed():
    """Grows when the kernel of this machine takes memory back from its caches: what was there is asked for again then."""
    kinds = ('drop_', 'pgsteal_', 'pginodesteal', 'slabs_scanned')
    return sum(int(line.split()[1]) for line in Path('/proc/vmstat').read_text().splitlines() if line.startswith(kinds))


def views(c):
    """Grows when a member is lost or comes."""
    return sum(counters(c, n)['view_changes'] for n in ALL)


class Stale(Exception):
    """Wrong data. Unlike a count of requests, no disturbance excuses it."""


def is_current(got, wanted):
    if got != wanted:
        raise Stale('got %r, wanted %r' % (got, wanted))


def but_for(c, disturbances, attempt, attempts=ATTEMPTS):
    """What attempt(i) asserts holds where nothing disturbs: only when disturbances() has grown, at once or soon after, is there another attempt."""
    for i in range(attempts - 1):
        before = disturbances()
        try:
            return attempt(i)
        except (AssertionError, OSError) as e:
            end = time.monotonic() + 3
            while disturbances() == before:
                if time.monotonic() > end:
                    raise
                time.sleep(0.1)
            c.notes.append('once more, as something disturbed it (%s)' % str(e).splitlines()[0])
    return attempt(attempts - 1)


def uninterruptible(pids):
    """{(thread, how often it has slept): where it waits in the kernel}"""
    found = {}
    for pid in pids:
        try:
            for task in os.listdir('/proc/%d/task' % pid):
                base = Path('/proc/%d/task/%s' % (pid, task))
                status = dict(line.split(':', 1) for line in (base / 'status').read_text().splitlines())
                if status['State'].split()[0] == 'D':
                    found[int(task), int(status['voluntary_ctxt_switches'])] = (base / 'stack').read_text()
        except OSError:
            continue
    return found


def watch(c, process, pids, shared):
    """Until the writer has ended. Raises when a thread stays in an uninterruptible sleep or nothing is written any more."""
    clock = Running()
    since, progress, seen = {}, (None, 0), 0
    while process.poll() is None:
        time.sleep(0.1)
        now, state = clock.now(), bytes(shared.at)
        sleeping = uninterruptible(pids)
        seen += len(sleeping)
        since = {sleep: since.get(sleep, now) for sleep in sleeping}
        for sleep, began in since.items():
            if now - began > HANGS:
                raise AssertionError('thread %d is in state D for %d s:\n%s' % (sleep[0], HANGS, sleeping[sleep]))
        if progress[0] != state:
            progress = (state, now)
        elif now - progress[1] > HANGS:
            raise AssertionError('nobody has done anything for %d s\n%s' % (HANGS, '\n'.join(c.stacks(n) for n in ALL)))
    eq(process.returncode, 0, 'the writer')
    return seen


def start_watcher(c, directory, events):
    """inotifywait on node 2; it watches when this returns."""
    errors = c.dir / (directory + '-errors')
    with open(events, 'w') as out, open(errors, 'w') as err:
        watcher = subprocess.Popen(['nsenter', '-t', str(c.init_pid(2)), '-m', '-n', '-u', '-p', '--', 'inotifywait', '-m', '-r',
                                    '-e', 'create,modify,close_write,move,delete', '--include', 'f[0-9]', '/mnt/' + directory],
                                   stdout=out, stderr=err, stdin=subprocess.DEVNULL)
    c.wait(lambda: 'Watches established' in errors.read_text(), HANGS, 'inotifywait watches')
    return watcher


def hostile(c, rounds, watched=False):
    c.wait_primary(ALL, HANGS, synced=3)
    directory = 'hostile-%d' % time.monotonic_ns()
    for d in ('', 'd0', 'd1'):
        os.mkdir(c.mnt(1) / directory / d)
    path, events = c.dir / directory, c.dir / (directory + '-events')
    path.write_bytes(bytes(4096))
    shared = Shared(path)
    shared.prepare()
    before, began = counters(c, 2), time.monotonic()
    processes, results = {}, {}

    def start(role, node, *more):
        processes[role] = subprocess.Popen([sys.executable, str(HOSTILE), role, str(c.mnt(node) / directory), str(path), *more], stdin=subprocess.PIPE,
                                           stdout=subprocess.PIPE, text=True)
    try:
        if watched:
            processes['watcher'] = start_watcher(c, directory, events)
        for role in ROLES:
            start(role, 2)
        for role in ROLES:
            eq(processes[role].stdout.readline(), 'ready\n', role)
        start('writer', 1, str(rounds))
        sleeps = watch(c, processes['writer'], [p.pid for p in processes.values()] + [int(c.script('pid', n, 'daemon').stdout) for n in ALL], shared)
        if watched:
            c.wait(lambda: len(events.read_text().splitlines()) >= rounds // 10, HANGS, 'events of inotify on the reading node')
            c.notes.append('%d events of inotify on the reading node' % len(events.read_text().splitlines()))
        for role in ROLES:
            processes[role].stdin.close()
        for role in ROLES:
            said = processes[role].stdout.read()
            eq(processes[role].wait(HANGS), 0, role)
            results[role] = json.loads(said)
    finally:
        for process in processes.values():
            process.kill()
            process.wait()
    after = counters(c, 2)
    looks = {role: r[0] for role, r in results.items()}
    stale = {role: r[1:] for role, r in results.items() if r[1]}
    c.notes.append('%d changes and more in %.0f s; looks: %s; %d stale' % (rounds, time.monotonic() - began, looks, sum(r[0] for r in stale.values())))
    c.notes.append('on the reading node: %d notifications, %d pauses; a thread was seen in state D %d times, for a moment' % (
        after['invalidations'] - before['invalidations'], after['lookup_pauses'] - before['lookup_pauses'], sleeps))
    eq(stale, {}, 'stale')
    for role in LOOKERS:
        at_least(looks[role], rounds, 'looks of ' + role)
    c.wait_equal(seconds=HANGS)


def requests(c, node):
    """What the node's daemon has answered to its kernel, by kind."""
    return collections.Counter({kind: of['count'] for kind, of in c.status(node)['latency']['request'].items()})


def asks_for(c, node, act, wanted, what):
    """act() makes the node's kernel ask for this, and for nothing else. Waits for what comes when it likes, like RELEASE; what was forgotten asks for nothing."""
    before = requests(c, node)
    act()
    asked = {}

    def all_came():
        asked.clear()
        asked.update(requests(c, node) - before)
        asked.pop('forget', None)
        return all(asked.get(kind, 0) >= n for kind, n in wanted.items())
    try:
        c.wait(all_came, HANGS, 'all of it')
    finally:
        eq(asked, wanted, what)


def list_names(path):
    """getdents alone: listdir(3) would ask for more."""
    with os.scandir(path) as entries:
        return sorted(e.name for e in entries)


@test(timeout=LIMIT)
def what_is_known_is_not_asked_for(c):
    """What the kernel of a node knows it answers itself, also after unrelated changes elsewhere."""
    c.wait_primary(ALL, HANGS, synced=3)
    here, there = c.mnt(1), c.mnt(2)
    os.makedirs(here / 'known' / 'd')
    os.makedirs(here / 'elsewhere')
    (here / 'known' / 'file').write_text('cached')
    os.symlink('file', here / 'known' / 'link')

    def look():
        for _ in range(20):
            os.stat(there / 'known' / 'file')
            os.lstat(there / 'known' / 'link')
            os.readlink(there / 'known' / 'link')
            os.stat(there / 'known' / 'd')
            is_current(os.path.exists(there / 'known' / 'none'), False)

    def read(content, n=20):
        for _ in range(n):
            fd = os.open(there / 'known' / 'file', os.O_RDONLY)
            is_current(os.pread(fd, 100, 0), content)
            os.close(fd)

    def names():
        for _ in range(20):
            is_current(list_names(there / 'known'), ['d', 'file', 'link'])

    def learn(content):
        """All of it, and what was opened for that is released."""
        before = requests(c, 2)
        look(), read(content), names()
        os.listdir(there / 'elsewhere')

        def all_released():
            done = requests(c, 2) - before
            return done['release'] == done['open'] and done['releasedir'] == done['opendir']
        c.wait(all_released, HANGS, 'what was opened is released')

    def measure(when):
        asks_for(c, 2, look, {}, 'what is known' + when)
        asks_for(c, 2, lambda: read(b'cached'), {'open': 20, 'flush': 20, 'release': 20}, 'a cached file' + when)
        asks_for(c, 2, names, {'opendir': 20, 'releasedir': 20}, 'an unchanged directory' + when)

    def again(_):
        learn(b'cached')
        measure('')

    def after_changes_elsewhere(i):
        elsewhere = here / 'elsewhere' / str(i)
        os.makedirs(elsewhere / 'd')
        os.listdir(there / 'elsewhere' / str(i) / 'd')
        parent = os.open(there / 'elsewhere' / str(i), os.O_PATH)
        learn(b'cached')
        (elsewhere / 'd' / 'a').write_text('x')
        os.rename(elsewhere / 'd' / 'a', elsewhere / 'd' / 'b')
        os.rename(elsewhere / 'd', elsewhere / 'moved')
        os.mkdir(elsewhere / 'd')
        # The herald replays the move later, and its requests are counted too. This waits for it, and touches nothing that is measured.
        os.stat('moved', dir_fd=parent)
        os.close(parent)
        measure(' after unrelated changes elsewhere')

    def after_a_change_in_place(i):
        content = b'%06d' % i
        learn((here / 'known' / 'file').read_bytes())
        (here / 'known' / 'file').write_bytes(content)
        asks_for(c, 2, lambda: read(content, 5), {'open': 5, 'flush': 5, 'release': 5, 'read': 1, 'getattr': 1}, 'a file that was changed in place')
    for attempt in (again, after_changes_elsewhere, after_a_change_in_place):
        but_for(c, lambda: reclaimed() + views(c), attempt)


@test(timeout=LIMIT)
def mounts_and_directories_in_use_stay(c):
    """A bind mount inside the tree and a working directory survive what other nodes do around them."""
    c.wait_primary(ALL, HANGS, synced=3)
    in_use(c, 'used', 'new')


def in_use(c, old, new):
    here = c.mnt(1)
    os.makedirs(here / old / 'under')
    os.makedirs(here / old / 'seat')
    c.inside(2, 'sh', '-c', 'mkdir -p /run/bound && echo bound >/run/bound/it && mount --bind /run/bound /mnt/%s/under' % old)
    sitter = subprocess.Popen(['nsenter', '-t', str(c.init_pid(2)), '-m', '-n', '-u', '-p', '--', 'sh', '-c',
                               'cd /mnt/%s/seat && echo here && while [ ! -e stop ]; do sleep 0.02; done; [ -e sits ] && [ "$(pwd -P)" = /mnt/%s/seat ]' % (old, new)],
                              stdout=subprocess.PIPE, text=True)
    try:
        eq(sitter.stdout.readline(), 'here\n', 'somebody sits there')
        for i in range(30):
            for d in ('', 'under', 'seat'):
                (here / old / d / 'x').write_text('x')
                os.rename(here / old / d / 'x', here / old / d / 'y')
                os.chmod(here / old / d, 0o700 | i % 8)
                os.unlink(here / old / d / 'y')
            eq(c.inside(2, 'cat', '/mnt/%s/under/it' % old).stdout if i % 10 == 0 else 'bound\n', 'bound\n')
        (here / old / 'seat' / 'sits').touch()
        os.rename(here / old, here / new)
        eq(c.inside(2, 'cat', '/mnt/%s/under/it' % new).stdout, 'bound\n')
        (here / new / 'seat' / 'stop').touch()
        eq(sitter.wait(HANGS), 0, 'the working directory, where it is now')
    finally:
        sitter.kill()
        sitter.wait()
    c.inside(2, 'umount', '/mnt/%s/under' % new)


@test(timeout=LIMIT)
def moved_on_without_a_look(c):
    """A directory that one node has moved is moved on by another, between two directories, as the first to use its new name there. Its kernel
    has it at the old place, and cannot take it from there while it renames: somebody must have done that before, or it is ESTALE for ever."""
    c.wait_primary(ALL, 30, synced=3)
    places = ['moved/%d' % n for n in ALL]
    for place in places:
        os.makedirs(c.mnt(1) / place)
    for name in ('d', 'e'):
        os.mkdir(c.mnt(1) / places[0] / name)
        (c.mnt(1) / places[0] / name / 'file').write_text(name)
        for n in ALL:
            eq(c.read(n, '%s/%s/file' % (places[0], name)), name)  # known everywhere
    stale = [0]

    def moved(n, old, new):
        try:
            os.rename(c.mnt(n) / old, c.mnt(n) / new)
        except OSError as e:
            if e.errno != errno.ESTALE:
                raise
            stale[0] += 1
            return False
        return True
    for i in range(20):
        here, there = places[i % 3], places[(i + 1) % 3]
        for name in ('d', 'e'):
            c.wait(lambda n=ALL[i % 3], name=name: moved(n, '%s/%s' % (here, name), '%s/%s' % (there, name)), HANGS, '%s, move %d' % (name, i))
    c.notes.append('%d times ESTALE in the moment after' % stale[0])
    at_most(stale[0], 8, 'ESTALE in 40 moves')
    for n in ALL:
        eq([list_names(c.mnt(n) / place) for place in places], [[], [], ['d', 'e']], 'on node %d' % n)
        eq(c.read(n, places[2] + '/e/file'), 'e')


class Busy:
    """Everybody waits for a processor: for each of them a dozen processes that never rest, each in a session of its own, so that they count as the daemons do."""

    def __enter__(self):
        self.hogs = [subprocess.Popen([sys.executable, '-c', 'while True: pass'], start_new_session=True) for _ in range(12 * os.cpu_count())]

    def __exit__(self, *_):
        for hog in self.hogs:
            hog.kill()
            hog.wait()


@test(tier='nightly', timeout=LIMIT)
def a_busy_machine_detaches_nothing(c):
    """Threads that wait for a processor are not blocked, nor is who waits for a lock that a process keeps which waits for one: nothing is dropped for that.
    On node 2 somebody sits in the directory, somebody looks at everything in it and somebody works beside it, while node 1 changes it."""
    c.wait_primary(ALL, HANGS, synced=3)
    busy(c, 'busy', 'beside')


def busy(c, name, beside):
    here = c.mnt(1)
    for d in (name, name + '/under', name + '/inside', beside):
        os.mkdir(here / d)
    c.inside(2, 'sh', '-c', 'mkdir -p /run/busy && echo bound >/run/busy/it && mount --bind /run/busy /mnt/%s/under' % name)
    enter = ['nsenter', '-t', str(c.init_pid(2)), '-m', '-n', '-u', '-p', '--', 'sh', '-c']
    roles = {'sits': 'cd /mnt/%s/inside && while [ ! -e stop ]; do [ "$(/bin/pwd -P)" = /mnt/%s/inside ] || exit 1; done' % (name, name),
             'looks': 'while [ ! -e /mnt/%s/inside/stop ]; do ls -lR /mnt/%s >/dev/null 2>&1; [ -e /mnt/%s/under/it ] || exit 1; done' % (name, name, name),
             'works': 'cd /mnt/%s && while [ ! -e ../%s/inside/stop ]; do mkdir a && mv a b && rmdir b || exit 1; done' % (beside, name)}
    before = counters(c, 2)['invalidations']
    processes = {role: subprocess.Popen([*enter, text]) for role, text in roles.items()}
    try:
        with Busy():
            for i in range(BUSY_ROUNDS):
                for d in ('', 'under', 'inside'):
                    (here / name / d / 'x').write_text('x' * i)
                    os.rename(here / name / d / 'x', here / name / d / 'y')
                    os.unlink(here / name / d / 'y')
            (here / name / 'inside' / 'stop').touch()
            results = {role: p.wait(LIMIT) for role, p in processes.items()}
    finally:
        for p in processes.values():
            p.kill()
            p.wait()
    c.notes.append('%d notifications' % (counters(c, 2)['invalidations'] - before))
    eq(results, dict.fromkeys(roles, 0), 'results')
    eq(c.inside(2, 'cat', '/mnt/%s/under/it' % name).stdout, 'bound\n')
    c.inside(2, 'umount', '/mnt/%s/under' % name)


def keeps_its_directory(pid):
    """It waits for the answer to a MKDIR, and keeps the lock of the directory meanwhile."""
    return 'fuse_mkdir' in Path('/proc/%d/stack' % pid).read_text()


@test(timeout=LIMIT)
def a_name_that_is_held_up_pauses_its_directory(c):
    """A call on node 2 keeps its directory locked while it waits for node 3, which is stopped; a name that node 1 makes there pauses the directory, when
    patience ends: the call may be answered before. (Where it may not, nothing_is_stale_under_hostile_load could not go on.)"""
    c.wait_primary(ALL, HANGS, synced=3)
    os.mkdir(c.mnt(1) / 'held')
    eq(os.path.exists(c.mnt(2) / 'held' / 'remote'), False)
    before = counters(c, 2)['lookup_pauses']
    c.script('stop', 3, 'daemon')
    makers = [subprocess.Popen(['mkdir', str(c.mnt(2) / 'held' / 'local')])]
    c.wait(lambda: keeps_its_directory(makers[0].pid), HANGS, 'the call is under way')
    makers.append(subprocess.Popen(['mkdir', str(c.mnt(1) / 'held' / 'remote')]))
    c.wait(lambda: counters(c, 2)['lookup_pauses'] > before, HANGS / 2, 'a pause')
    eq([m.poll() for m in makers], [None, None], 'both wait')
    c.script('cont', 3, 'daemon')
    eq([m.wait(HANGS) for m in makers], [0, 0])
    for n in ALL:
        eq(list_names(c.mnt(n) / 'held'), ['local', 'remote'])
        eq(os.path.exists(c.mnt(n) / 'held' / 'remote'), True)
    eq(counters(c, 2)['lookup_pauses'] - before, 1, 'pauses')


@test(timeout=LIMIT + ROUNDS // 10)
def nothing_is_stale_under_hostile_load(c):
    hostile(c, ROUNDS)


@test(timeout=LIMIT + ROUNDS // 10)
def nothing_is_stale_beside_repeated_events(c):
    """The directories are watched there as well: changes are repeated for inotify, and still nothing old is seen, nor anything of the repeating."""
    need_program('inotifywait')
    hostile(c, ROUNDS // 2, watched=True)


@test(tier='nightly', timeout=LIMIT + ROUNDS // 10)
def nothing_is_stale_on_old_kernels(c):
    """Names can only be dropped there, neither expired nor pruned."""
    need_program('inotifywait')
    c.down()
    c.up('--expire=no')
    try:
        hostile(c, ROUNDS // 3, watched=True)
    finally:
        c.down()
