"""flock(2), fcntl(2) and open file description locks of processes of one machine: what ext4 answers is what the mount answers, whoever keeps
the locks: the cluster (of one node), or the kernel by itself."""
import json
import os
import signal
from pathlib import Path

from daemon import wait_until, waits_in
from harness import at_least, eq, group_options, test
from lock_actors import EX, FREE, NB, OFD, POSIX, RD, SH, UN, WR, Actor

group_options(__name__, labels=['asan'])

MAX = (1 << 63) - 1
FLOCKS = {SH: 'SH', EX: 'EX', UN: 'UN', SH | NB: 'SH|NB', EX | NB: 'EX|NB'}
KINDS = {RD: 'RD', WR: 'WR', FREE: 'FREE'}


class World:
    """A directory and the processes of one scenario. What they are answered is kept, line by line."""

    def __init__(self, directory, waiters):
        """waiters(): the processes that wait for a lock, as far as they are known to others than the kernel."""
        self.directory, self.waiters, self.lines, self.actors = directory, waiters, [], []
        directory.mkdir()

    def path(self, name='f'):
        return str(self.directory / name)

    def say(self, what, value):
        self.lines.append('%s: %s' % (what, value))

    def actor(self):
        self.actors.append(Actor('ABCDEFGH'[len(self.actors)]))
        return self.actors[-1]

    def fork(self, actor):
        self.actors.append(actor.fork('ABCDEFGH'[len(self.actors)]))
        return self.actors[-1]

    def open(self, actor, flags=os.O_RDWR, name='f'):
        return actor.call('open', self.path(name), flags | os.O_CREAT if flags & os.O_ACCMODE != os.O_RDONLY else flags)

    def pair(self, count=2):
        """So many processes, each with the file open."""
        actors = [self.actor() for _ in range(count)]
        return [x for a in actors for x in (a, self.open(a))]

    def flock(self, actor, fd, operation):
        self.say('%s flock %s' % (actor.name, FLOCKS.get(operation, operation)), actor.call('flock', fd, operation))

    def lock(self, actor, fd, kind, start=0, length=0, whence=os.SEEK_SET, by=POSIX, wait=False):
        result = actor.call('fcntl', fd, by['wait' if wait else 'set'], kind, start, length, whence)
        self.say('%s %s %s %d+%d from %d' % (actor.name, 'OFD' if by is OFD else 'POSIX', KINDS.get(kind, kind), start, length, whence), result)

    def look(self, actor, fd, kind=WR, start=0, length=0, by=POSIX, pid=True):
        """Where pid is False, the process is no matter: of an open file description the kernel tells none, and the cluster knows the one that locked."""
        found = actor.call('getlk', fd, by['get'], kind, start, length)
        if len(found) == 4:
            names = {a.pid: a.name for a in self.actors}
            found = found[:3] + ((names.get(found[3], found[3]),) if pid else ())
        self.say('%s looks at %d+%d for %s' % (actor.name, start, length, KINDS.get(kind, kind)), found)

    def soon(self, actor, fd, kind=WR, start=0, length=0, by=POSIX):
        """Free a moment after what ended it: a close that nobody waits for, the end of a process."""
        wait_until(lambda: actor.call('getlk', fd, by['get'], kind, start, length) == ('free',), 100, 'the lock is free')

    def soon_flock(self, actor, fd):
        wait_until(lambda: actor.call('flock', fd, EX | NB) == 'ok', 100, 'the lock is free')
        actor.call('flock', fd, UN)

    def waiting(self, actor, *call):
        actor.begin(*call)
        wait_until(lambda: actor.pipe.poll() or waits_in(actor.pid, call[0]) and self.waiters(actor.pid), 100, '%s returns or waits' % actor.name)
        self.say('%s waits' % actor.name, actor.waits())

    def ended(self, actor):
        self.say('%s returns' % actor.name, actor.end())

    def end(self):
        for a in reversed(self.actors):
            try:
                a.kill()
            except ProcessLookupError:
                pass


# --- flock(2)

def flock_matrix(w):
    a, fa, b, fb = w.pair()
    for mine in (SH, EX, SH, UN):
        w.flock(a, fa, mine)
        for his in (SH | NB, EX | NB):
            w.flock(b, fb, his)
            b.call('flock', fb, UN)
    w.flock(a, fa, 77)
    w.flock(a, fa, 0)


def flock_converts(w):
    a, fa, b, fb, c, fc = w.pair(3)
    w.flock(a, fa, SH)
    w.flock(b, fb, SH)
    w.flock(a, fa, EX | NB)  # refused, and the old one is gone
    w.flock(b, fb, EX | NB)
    w.flock(b, fb, SH)       # down: others may come in
    w.flock(c, fc, SH | NB)
    w.waiting(b, 'flock', fb, EX)
    w.flock(c, fc, UN)
    w.ended(b)
    w.flock(c, fc, SH | NB)
    w.flock(b, fb, SH)
    w.flock(c, fc, SH | NB)


def flock_is_of_the_open_file(w):
    a, fa, b, fb = w.pair()
    again, copy = w.open(a), a.call('dup', fa)
    w.flock(a, fa, EX)
    w.flock(a, copy, EX | NB)
    w.flock(a, again, EX | NB)
    child = w.fork(a)
    w.flock(child, fa, EX | NB)
    a.call('close', copy)
    a.call('close', fa)
    w.flock(b, fb, EX | NB)   # the child has it
    w.flock(child, fa, UN)    # and gives it back for both
    w.flock(b, fb, EX | NB)
    w.flock(b, fb, UN)
    w.flock(child, fa, SH)
    child.call('close', fa)
    child.call('close', copy)
    w.soon_flock(b, fb)
    w.say('free', True)


def flock_needs_no_mode(w):
    a, fa, b, _ = w.pair()
    for flags in (os.O_RDONLY, os.O_WRONLY):
        fd = w.open(b, flags)
        w.flock(b, fd, EX | NB)
        w.flock(a, fa, SH | NB)
        w.flock(b, fd, UN)
    w.flock(b, b.call('open', w.path(), os.O_PATH), SH)
    directory = [x.call('open', w.path('.'), os.O_RDONLY) for x in (a, b)]
    w.flock(a, directory[0], EX)
    w.flock(b, directory[1], SH | NB)
    w.flock(a, directory[0], UN)
    w.flock(b, directory[1], SH | NB)


# --- fcntl(2)

def posix_matrix(w):
    a, fa, b, fb = w.pair()
    for kind, start, length in ((RD, 0, 0), (WR, 0, 0), (FREE, 10, 10), (WR, 12, 2), (RD, 0, 5), (FREE, 0, 0), (WR, 100, -50)):
        w.lock(a, fa, kind, start, length)
        for other in (RD, WR):
            for where in ((0, 0), (0, 1), (4, 1), (5, 1), (9, 1), (10, 2), (12, 2), (14, 6), (20, 1), (49, 1), (50, 50), (100, 1), (MAX, 1)):
                w.lock(b, fb, other, *where)
                b.call('fcntl', fb, POSIX['set'], FREE, 0, 0)
            w.look(b, fb, other)
    w.look(a, fa)  # one's own is in nobody's way


def ranges_split_and_merge(w):
    a, fa, b, fb = w.pair()

    def shape():
        at, found = 0, []
        while at <= MAX:
            answer = b.call('getlk', fb, POSIX['get'], WR, at, 0)
            if answer == ('free',):
                break
            found.append(answer[:3])
            if answer[2] == 0:
                break
            at = answer[1] + answer[2]
        w.say('ranges', found)
    for kind, start, length in ((WR, 0, 0), (FREE, 100, 100), (RD, 300, 50), (RD, 350, 50), (WR, 320, 1), (WR, 100, 100), (RD, 0, 1000), (FREE, 999, 1),
                                (FREE, 0, 1), (WR, 500, 0), (FREE, 400, 200), (WR, 399, 202), (FREE, MAX, 1), (FREE, 0, 0)):
        w.lock(a, fa, kind, start, length)
        shape()
    for i in range(0, 200, 2):
        a.call('fcntl', fa, POSIX['set'], WR, i, 1)
    shape()
    w.lock(a, fa, RD, 51, 98)
    shape()
    w.lock(a, fa, WR, 0, 200)
    shape()


def odd_ranges(w):
    a, fa, b, fb = w.pair()
    a.call('write', fa, b'x' * 100)
    for start, length, whence in ((0, MAX, os.SEEK_SET), (1, MAX, os.SEEK_SET), (2, MAX, os.SEEK_SET), (MAX, 0, os.SEEK_SET), (MAX, 1, os.SEEK_SET),
                                  (MAX, 2, os.SEEK_SET), (MAX, MAX, os.SEEK_SET), (-1, 1, os.SEEK_SET), (0, -1, os.SEEK_SET), (10, -10, os.SEEK_SET),
                                  (10, -11, os.SEEK_SET), (MAX, -MAX, os.SEEK_SET), (0, -MAX - 1, os.SEEK_SET), (MAX, -MAX - 1, os.SEEK_SET),
                                  (-50, 10, os.SEEK_CUR), (-101, 10, os.SEEK_CUR), (MAX, 1, os.SEEK_CUR), (0, 0, os.SEEK_END), (-10, 5, os.SEEK_END),
                                  (-100, -1, os.SEEK_END), (-101, 0, os.SEEK_END), (MAX - 100, 1, os.SEEK_END), (MAX - 99, 0, os.SEEK_END), (0, 0, 9)):
        for by in (POSIX, OFD):
            w.lock(a, fa, WR, start, length, whence, by)
            w.look(b, fb, pid=by is POSIX)
            w.say('unlocked', a.call('fcntl', fa, by['set'], FREE, 0, 0))
    for by in (POSIX, OFD):
        w.lock(a, fa, 9, by=by)
        for bad in ((9, 0, 1), (WR, -1, 1), (WR, MAX, 2)):
            w.say('looks at %r' % (bad,), a.call('getlk', fa, by['get'], *bad))


def modes_of_descriptors(w):
    a, fa = w.pair(1)
    reads, writes, path = w.open(a, os.O_RDONLY), w.open(a, os.O_WRONLY), a.call('open', w.path(), os.O_PATH)
    for by in (POSIX, OFD):
        for fd in (reads, writes, path):
            for kind in (RD, WR, FREE):
                w.lock(a, fd, kind, 0, 10, by=by)
        for wait in (True, False):
            w.lock(a, reads, WR, 0, 10, by=by, wait=wait)
    b = w.actor()
    fb = w.open(b)
    w.lock(b, fb, WR, 0, 10)
    w.look(a, reads, WR)
    w.look(a, writes, RD)
    directory = a.call('open', w.path('.'), os.O_RDONLY)
    w.lock(a, directory, RD)
    w.lock(a, directory, WR)


def posix_is_of_the_process(w):
    a, fa, b, fb = w.pair()
    again = w.open(a)
    w.lock(a, fa, WR, 0, 10)
    w.lock(a, again, WR, 5, 10)
    w.look(b, fb)
    child = w.fork(a)
    w.lock(child, fa, WR, 0, 1)   # not inherited
    w.look(child, fa)
    w.lock(child, fa, WR, 100, 1)
    child.call('close', fa)       # ends its own alone
    w.look(b, fb)
    w.look(b, fb, WR, 100, 0)
    a.call('close', again)        # any descriptor of the file
    w.look(b, fb)
    w.lock(a, fa, RD, 0, 10)
    copy = a.call('dup', fa)
    a.call('close', copy)
    w.look(b, fb)
    w.lock(a, fa, RD, 0, 10)
    reads = w.open(a, os.O_RDONLY)
    a.call('close', reads)
    w.look(b, fb)


def ofd_is_of_the_open_file(w):
    a, fa, b, fb = w.pair()
    again = w.open(a)
    w.lock(a, fa, WR, 0, 10, by=OFD)
    w.lock(a, again, WR, 5, 10, by=OFD)
    w.lock(a, again, WR, 5, 10)   # nor is it the process's own
    w.look(a, again, WR, by=OFD, pid=False)
    w.look(b, fb, pid=False)
    w.lock(a, again, WR, 10, 10, by=OFD)
    child = w.fork(a)
    w.lock(child, fa, WR, 0, 5, by=OFD)  # the same open file
    w.lock(child, again, WR, 0, 5, by=OFD)
    a.call('close', fa)
    w.look(b, fb, pid=False)
    child.call('close', fa)
    w.soon(b, fb, WR, 0, 10)
    w.look(b, fb, pid=False)
    child.call('close', again)
    a.call('close', again)
    w.soon(b, fb)
    w.say('free', True)


def kinds_are_independent(w):
    a, fa, b, fb = w.pair()
    w.flock(a, fa, EX)
    w.lock(b, fb, WR)
    w.flock(b, fb, SH | NB)
    w.lock(a, fa, RD)
    w.flock(a, fa, UN)
    w.look(a, fa)
    w.lock(b, fb, FREE)
    w.lock(b, fb, WR, 0, 10, by=OFD)
    w.lock(a, fa, WR, 5, 1)        # these two are not
    w.lock(b, fb, WR, 0, 10)
    w.lock(a, fa, WR, 10, 1)
    w.flock(a, fa, EX | NB)


# --- waiting

def waiting_is_ended_by_unlocking(w):
    a, fa, b, fb, c, fc = w.pair(3)
    for by in (POSIX, OFD):
        w.lock(a, fa, WR, 0, 100, by=by)
        w.waiting(b, 'fcntl', fb, by['wait'], WR, 0, 10)
        w.waiting(c, 'fcntl', fc, by['wait'], RD, 50, 10)
        w.lock(a, fa, FREE, 40, 30, by=by)  # a part of it
        w.ended(c)
        w.say('B waits', b.waits())
        w.lock(a, fa, RD, 0, 10, by=by)
        w.say('B waits', b.waits())
        w.lock(a, fa, FREE, by=by)
        w.ended(b)
        w.lock(a, fa, WR, 5, 1, by=by)
        w.lock(b, fb, FREE, by=by)
        w.lock(c, fc, FREE, by=by)
    w.flock(a, fa, SH)
    w.waiting(b, 'flock', fb, EX)
    w.flock(a, fa, UN)
    w.ended(b)
    w.flock(a, fa, SH | NB)


def a_signal_interrupts(w):
    a, fa, b, fb, c, fc = w.pair(3)
    for name, call, take, free in (('flock', ('flock', fb, EX), ('flock', fa, EX), ('flock', fa, UN)),
                                   ('POSIX', ('fcntl', fb, POSIX['wait'], WR), ('fcntl', fa, POSIX['set'], WR), ('fcntl', fa, POSIX['set'], FREE)),
                                   ('OFD', ('fcntl', fb, OFD['wait'], WR), ('fcntl', fa, OFD['set'], WR), ('fcntl', fa, OFD['set'], FREE))):
        w.say(name, a.call(*take))
        w.waiting(b, *call)
        b.kill(signal.SIGUSR1)
        w.ended(b)
        w.say('unlocked', a.call(*free))
        w.look(c, fc)             # nothing is left of it
        w.flock(c, fc, EX | NB)
        w.flock(c, fc, UN)
        w.say(name, a.call(*take))
        w.waiting(b, *call)
        w.say('unlocked', a.call(*free))
        w.ended(b)                # and it can be had afterwards
        b.call('flock', fb, UN)
        b.call('fcntl', fb, POSIX['set'], FREE)
        b.call('fcntl', fb, OFD['set'], FREE)


def circles_are_found(w):
    a, fa, b, fb, c, fc = w.pair(3)
    everybody = ((a, fa), (b, fb), (c, fc))
    for count in (2, 3):
        circle = everybody[:count]
        for i, (actor, fd) in enumerate(circle):
            w.lock(actor, fd, WR, i, 1)
        for i, (actor, fd) in enumerate(circle[:-1]):
            w.waiting(actor, 'fcntl', fd, POSIX['wait'], WR, i + 1, 1)
        last, fd = circle[-1]
        w.lock(last, fd, WR, 0, 1, wait=True)
        w.lock(last, fd, WR, 0, 1)
        w.say('A waits', a.waits())
        for i in range(count - 1, 0, -1):  # who gives up lets the one before go on
            circle[i][0].call('fcntl', circle[i][1], POSIX['set'], FREE, 0, 0)
            w.ended(circle[i - 1][0])
        w.lock(a, fa, FREE)
    w.lock(a, fa, RD, 0, 1)  # two readers that both want to write
    w.lock(b, fb, RD, 0, 1)
    w.waiting(a, 'fcntl', fa, POSIX['wait'], WR, 0, 1)
    w.lock(b, fb, WR, 0, 1, wait=True)
    w.lock(b, fb, FREE)
    w.ended(a)
    # A chain is no circle.
    w.lock(b, fb, WR, 1, 1)
    w.waiting(b, 'fcntl', fb, POSIX['wait'], WR, 0, 1)
    w.waiting(c, 'fcntl', fc, POSIX['wait'], WR, 1, 1)
    w.lock(a, fa, FREE)
    w.ended(b)
    w.lock(b, fb, FREE)
    w.ended(c)


# --- ends

def processes_end(w):
    a, fa, b, fb, c, fc = w.pair(3)
    for take in (('flock', fa, EX), ('fcntl', fa, POSIX['set'], WR), ('fcntl', fa, OFD['set'], WR)):
        holder = w.actor()
        fd = w.open(holder)
        take = take[:1] + (fd,) + take[2:]
        w.say('held', holder.call(*take))
        call = ('flock', fb, EX) if take[0] == 'flock' else ('fcntl', fb, POSIX['wait'], WR)
        w.waiting(b, *call)
        holder.kill()
        w.ended(b)
        waiter = w.actor()         # one that waits is killed: it never had it
        fd = w.open(waiter)
        w.waiting(waiter, *(call[:1] + (fd,) + call[2:]))
        waiter.kill()
        os.waitpid(waiter.pid, 0)
        b.call('flock', fb, UN)
        b.call('fcntl', fb, POSIX['set'], FREE)
        w.look(c, fc)
        w.flock(c, fc, EX | NB)
        w.flock(c, fc, UN)
        w.actors = w.actors[:3]


def exec_keeps_them(w):
    a, fa, b, fb, c, fc = w.pair(3)
    b.call('keep', fb, True)
    w.lock(b, fb, WR, 0, 10)
    w.lock(b, fb, WR, 10, 10, by=OFD)
    w.flock(b, fb, EX)
    b.begin('exec', 'sleep', '1000')
    w.say('B runs on', b.waits())
    w.look(a, fa, WR, 0, 10)
    w.look(a, fa, WR, 10, 0, pid=False)
    w.flock(a, fa, SH | NB)
    b.kill()
    w.soon(a, fa)
    w.soon_flock(a, fa)
    w.lock(c, fc, WR, 0, 10)      # closed on exec: gone
    w.lock(c, fc, WR, 10, 10, by=OFD)
    w.flock(c, fc, EX)
    c.begin('exec', 'sleep', '1000')
    w.soon(a, fa)
    w.soon_flock(a, fa)
    w.say('free', True)
    w.say('C runs on', c.waits())


def other_names(w):
    a, fa, b, fb = w.pair()
    os.link(w.path('f'), w.path('g'))
    other = w.open(b, os.O_RDWR, 'g')
    w.lock(a, fa, WR, 0, 10)
    w.lock(b, other, RD, 5, 1)
    os.unlink(w.path('f'))
    os.unlink(w.path('g'))        # open all the same
    w.look(b, other)
    w.lock(b, fb, WR, 20, 1)
    w.lock(a, fa, WR, 15, 10)
    new, again = w.open(a), w.open(b)  # another file
    w.lock(a, new, WR)
    w.look(b, again)
    w.flock(a, fa, EX)
    w.flock(b, fb, SH | NB)
    w.flock(b, again, SH | NB)
    w.waiting(b, 'flock', fb, SH)
    a.kill()
    w.ended(b)
    w.soon(b, fb)
    w.say('free', True)


SCENARIOS = [flock_matrix, flock_converts, flock_is_of_the_open_file, flock_needs_no_mode, posix_matrix, ranges_split_and_merge, odd_ranges,
             modes_of_descriptors, posix_is_of_the_process, ofd_is_of_the_open_file, kinds_are_independent, waiting_is_ended_by_unlocking,
             a_signal_interrupts, circles_are_found, processes_end, exec_keeps_them, other_names]


def in_the_kernel(_):
    return True


def in_the_list(d):
    """Whether a process stands in the daemon's list as one that waits."""
    return lambda pid: any(x['pid'] == pid and x['state'] == 'waits' for x in json.loads(d.ask('locks')))


def play(directory, waiters=in_the_kernel):
    """Every scenario there: what was answered, by name."""
    answers = {}
    for scenario in SCENARIOS:
        w = World(directory / scenario.__name__, waiters)
        try:
            scenario(w)
        except BaseException as e:
            raise AssertionError('%s on %s, after %s' % (scenario.__name__, directory, w.lines[-3:])) from e
        finally:
            w.end()
        answers[scenario.__name__] = w.lines
    return answers


def beside_ext4(t, mode):
    t.on_coterie()
    wanted = play(Path(t.image('ext4-' + mode, 1 << 26).directory))
    d = t.daemon(mode, options=['-o', 'posix_locks=' + mode])
    got = play(d.mnt, in_the_list(d) if mode == 'cluster' else in_the_kernel)
    for name, lines in wanted.items():
        for i, (want, have) in enumerate(zip(lines, got[name])):
            eq(have, want, '%s, line %d, after %s; ext4 says' % (name, i + 1, got[name][max(0, i - 3):i]))
        eq(len(got[name]), len(lines), 'lines of ' + name)
    wait_until(lambda: shown(d) == [], 100, 'no lock is left')
    t.note('%d answers' % sum(len(lines) for lines in wanted.values()))
    at_least(sum(len(lines) for lines in wanted.values()), 600, 'answers')
    return d


def shown(d):
    return json.loads(d.coterie('locks', '--json').stdout)


def lock_operations(d):
    by_kind = d.status()['by_kind']
    return sum(by_kind.get(kind, {}).get('records', 0) for kind in ('lock', 'unlock', 'withdraw'))


@test(timeout=280)
def cluster_answers_as_ext4(t):
    at_least(lock_operations(beside_ext4(t, 'cluster')), 300, 'operations of locks')


@test(timeout=280)
def kernel_answers_as_ext4(t):
    eq(lock_operations(beside_ext4(t, 'local')), 0, 'operations of locks')


def kernels_account(d):
    """/proc/locks of the mount: kind, mode, waits, process, inode, start, end."""
    device, found = os.stat(d.mnt).st_dev, []
    for line in Path('/proc/locks').read_text().splitlines():
        words = line.split()[1:]
        waits = words[0] == '->'
        kind, _, mode, pid, where, start, end = words[waits:]
        major, minor, inode = where.split(':')
        if os.makedev(int(major, 16), int(minor, 16)) == device:
            found.append(('flock' if kind == 'FLOCK' else 'range', 'exclusive' if mode == 'WRITE' else 'shared', 'waits' if waits else 'held',
                          max(int(pid), 0), int(inode), int(start), MAX if end == 'EOF' else int(end)))
    return sorted(found)


def coteries_account(d):
    return sorted((x['kind'], x['mode'], x['state'], x['pid'], x['inode'], x.get('start', 0), x.get('end', MAX)) for x in shown(d))


def held_by_some(w):
    """Two processes and what they hold or wait for: kind, mode, state, process, path, first and last byte; and of a directory."""
    a, fa, b, fb = w.pair()
    w.lock(a, fa, WR, 10, 20)
    w.lock(a, fa, RD, 100, 0)
    w.waiting(b, 'fcntl', fb, POSIX['wait'], RD, 15, 1)
    other = w.open(a, name='g')
    w.flock(a, other, SH)
    os.unlink(w.path('g'))
    directory = a.call('open', w.path('.'), os.O_RDONLY)
    w.flock(a, directory, EX)
    path = '/' + w.directory.name
    return [('range', 'exclusive', 'held', a.pid, path + '/f', 10, 29), ('range', 'shared', 'held', a.pid, path + '/f', 100, MAX),
            ('range', 'shared', 'waits', b.pid, path + '/f', 15, 15), ('flock', 'shared', 'held', a.pid, '', 0, MAX)], \
        ('flock', 'exclusive', 'held', a.pid, path, 0, MAX)


def is_shown(t, mode, by_cluster):
    d = t.daemon(mode, options=['-o', 'posix_locks=' + mode])
    w = World(d.mnt / 'shown', in_the_list(d))
    try:
        files, directory = held_by_some(w)
        eq(sorted((x['kind'], x['mode'], x['state'], x['pid'], x['path'], x.get('start', 0), x.get('end', MAX)) for x in shown(d)),
           sorted(files + [directory]), mode)
        command = Path('/proc/self/comm').read_text().strip()
        eq({(x['command'], x['name'] != '', 'age' in x) for x in shown(d) if x['path'] != directory[4]}, {(command, True, by_cluster)}, mode)
        eq(len(kernels_account(d)), 1 if by_cluster else 5, 'lines of /proc/locks')
        if not by_cluster:
            eq(coteries_account(d), kernels_account(d), 'the kernel says')
        table = d.coterie('locks').stdout.splitlines()
        eq(([line.split()[1] for line in table[1:]].count(str(w.actors[0].pid)), len(table)), (4, 6), table)
        eq(len((d.mnt / '.coterie/locks').read_text().splitlines()), 5)
    finally:
        w.end()
    wait_until(lambda: shown(d) == [], 100, 'no lock is left')
    d.stop()


@test
def locks_are_shown(t):
    t.on_coterie()
    for mode, by_cluster in (('cluster', True), ('local', False), ('auto', False)):
        is_shown(t, mode, by_cluster)


@test
def ofd_locks_are_shown(t):
    """Of an open file, not of a process: the kernel names none, the cluster the one that locked."""
    t.on_coterie()
    for mode in ('cluster', 'local'):
        d = t.daemon(mode, options=['-o', 'posix_locks=' + mode])
        w = World(d.mnt / 'shown', in_the_kernel)
        try:
            a, fa = w.pair(1)
            w.lock(a, fa, WR, 5, 5, by=OFD)
            eq([(x['kind'], x['pid'], x['start'], x['end'], x['path']) for x in shown(d)],
               [('range', a.pid if mode == 'cluster' else 0, 5, 9, '/shown/f')], mode)
        finally:
            w.end()
        d.stop()
