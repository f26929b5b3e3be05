"""Locks of flock(2) and fcntl(2) hold on all nodes, and end with their holders."""
import json
import select
import signal
import subprocess
import sys
import time
from pathlib import Path

from cluster import FACTOR
from harness import at_most, eq, group_options, test

group_options(__name__, seconds=70)

ALL = (1, 2, 3)
OPTIONS = ['--ack-timeout=60s']  # nobody is expelled only because the machine is slow
COUNTS = 60


class Locker:
    """A process of locker.py with a file of one node open."""

    def __init__(self, c, node, path):
        self.c, self.node, self.path = c, node, path
        self.process = subprocess.Popen([sys.executable, str(Path(__file__).parent / 'locker.py')], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
        self.name = 'the locker of node %d' % node
        self.ask('open', c.mnt(node) / path)
        eq(self.answer(), 'ok', self.name + ' opens')

    def ask(self, *words):
        self.process.stdin.write(' '.join(map(str, words)) + '\n')
        self.process.stdin.flush()

    def answered(self, seconds=0):
        return bool(select.select([self.process.stdout], [], [], seconds)[0])

    def answer(self, seconds=30):
        if not self.answered(seconds * FACTOR):
            raise AssertionError('%s has no answer after %d s' % (self.name, seconds * FACTOR))
        return self.process.stdout.readline().strip()

    def do(self, *words):
        self.ask(*words)
        return self.answer()

    def interrupt(self):
        self.process.send_signal(signal.SIGALRM)

    def kill(self):
        self.process.kill()
        self.process.wait()

    def end(self):
        self.process.stdin.close()
        eq(self.c.wait_ended(self.process, self.name + ' ends'), 0, self.name + ' ends')


def lockers(c, path, nodes=ALL):
    c.wait_primary(ALL, 30, synced=3)
    c.write(1, path, '')
    return [Locker(c, n, path) for n in nodes]


def shown(c, node):
    return json.loads(c.coterie(node, 'locks', '--json').stdout)


def waits(*who):
    """Their requests have a place in the cluster, and no answer."""
    for w in who:
        def waiting():
            return [x for x in shown(w.c, w.node) if (x['node'], x.get('path'), x['state']) == (w.node, '/' + w.path, 'waits')]
        w.c.wait(lambda: len(waiting()) >= sum(x.node == w.node for x in who), 20, lambda: '%s waits: %s' % (w.name, shown(w.c, w.node)))
    still_wait(*who)


def still_wait(*who):
    time.sleep(0.3)  # in which they would be answered
    for w in who:
        if w.answered():
            raise AssertionError('%s does not wait: %s' % (w.name, w.answer()))


def end(*who):
    for w in who:
        w.end()


@test(timeout=60)
def flock_excludes(c):
    """One holder at a time, shared or not, with and without waiting; who waits gets it in turn."""
    a, b, d = lockers(c, 'flock')
    eq(a.do('flock', 'ex'), 'ok')
    eq(b.do('flock', 'ex', 'nb'), 'EAGAIN')
    eq(b.do('flock', 'sh', 'nb'), 'EAGAIN')
    b.ask('flock', 'ex')
    waits(b)
    d.ask('flock', 'ex')
    waits(b, d)
    eq(a.do('flock', 'un'), 'ok')
    eq(b.answer(), 'ok')
    waits(d)
    eq(b.do('flock', 'un'), 'ok')
    eq(d.answer(), 'ok')
    eq(d.do('flock', 'sh'), 'ok')
    eq(a.do('flock', 'sh', 'nb'), 'ok')
    eq(b.do('flock', 'ex', 'nb'), 'EAGAIN')
    eq(a.do('flock', 'ex', 'nb'), 'EAGAIN')
    eq(b.do('flock', 'sh', 'nb'), 'ok')
    end(a, b, d)
    c.wait_equal()


@test(timeout=60)
def ranges_split(c):
    """Ranges of fcntl(2): splitting, joining, what F_GETLK says here and there, all gone at any close."""
    a, b, d = lockers(c, 'ranges')
    eq(a.do('lock', 'wr', 0, 100), 'ok')
    eq(a.do('lock', 'un', 40, 20), 'ok')
    eq(b.do('lock', 'wr', 40, 20, 'nb'), 'ok')
    eq(b.do('lock', 'wr', 39, 1, 'nb'), 'EAGAIN')
    eq(b.do('lock', 'rd', 60, 1, 'nb'), 'EAGAIN')
    eq(d.do('get', 'wr', 0, 0), 'wr 0 40 0')
    eq(d.do('get', 'wr', 60, 0), 'wr 60 40 0')
    eq(d.do('get', 'wr', 100, 0), 'free')
    eq(a.do('get', 'rd', 0, 0), 'wr 40 20 0')
    eq(a.do('lock', 'rd', 0, 10), 'ok')
    eq(d.do('lock', 'rd', 5, 5, 'nb'), 'ok')
    eq(d.do('lock', 'wr', 5, 5, 'nb'), 'EAGAIN')
    d.ask('lock', 'wr', 70, 0)
    waits(d)
    other = Locker(c, 1, 'ranges')
    eq(other.do('get', 'wr', 60, 40).rsplit(' ', 1)[0], 'wr 60 40')
    eq(a.do('close'), 'ok')
    eq(d.answer(), 'ok')
    eq(b.do('lock', 'wr', 0, 5, 'nb'), 'ok')
    end(a, b, d, other)


@test(timeout=60)
def open_file_locks(c):
    """Those of an open file (F_OFD_SETLK) end with it."""
    a, b = lockers(c, 'ofd', (1, 2))
    eq(a.do('ofd', 'wr', 0, 10), 'ok')
    eq(b.do('ofd', 'wr', 5, 1, 'nb'), 'EAGAIN')
    b.ask('ofd', 'wr', 5, 1)
    waits(b)
    eq(a.do('close'), 'ok')
    eq(b.answer(), 'ok')
    end(a, b)


@test(timeout=60)
def signals_interrupt(c):
    """A signal ends the waiting, and the request does not stay behind."""
    a, b, d = lockers(c, 'signals')
    eq(a.do('flock', 'ex'), 'ok')
    b.ask('flock', 'ex')
    waits(b)
    b.interrupt()
    eq(b.answer(), 'EINTR')
    eq(a.do('lock', 'wr', 0, 0), 'ok')
    d.ask('lock', 'wr', 3, 1)
    waits(d)
    d.interrupt()
    eq(d.answer(), 'EINTR')
    c.wait(lambda: all(x['state'] == 'held' for x in shown(c, 1)), 20, 'nobody waits')
    eq(a.do('flock', 'un'), 'ok')
    eq(a.do('lock', 'un', 0, 0), 'ok')
    eq(a.do('flock', 'ex', 'nb'), 'ok', 'nobody has it')
    eq(b.do('lock', 'wr', 3, 1, 'nb'), 'ok', 'nobody has it')
    end(a, b, d)


@test(timeout=60)
def deadlocks_are_found(c):
    """A circle over three nodes: the last request is refused, and the others go on."""
    a, b, d = lockers(c, 'deadlock')
    for i, w in enumerate((a, b, d)):
        eq(w.do('lock', 'wr', i, 1), 'ok')
    a.ask('lock', 'wr', 1, 1)
    waits(a)
    b.ask('lock', 'wr', 2, 1)
    waits(a, b)
    eq(d.do('lock', 'wr', 0, 1), 'EDEADLK')
    eq(d.do('lock', 'un', 2, 1), 'ok')
    eq(b.answer(), 'ok')
    eq(b.do('lock', 'un', 0, 0), 'ok')
    eq(a.answer(), 'ok')
    end(a, b, d)


@test(timeout=120)
def counters_add_up(c):
    """All nodes add to one number, each time under the lock: what was written under it is seen under it."""
    who = lockers(c, 'counter') + [Locker(c, 1, 'counter')]
    began = time.monotonic()
    for w in who:
        w.ask('count', COUNTS, 1)
    for w in who:
        eq(w.answer(200), 'ok')
    for n in ALL:
        eq(c.read(n, 'counter'), str(len(who) * COUNTS))
    c.notes.append('%d locked additions by %d processes in %.1f s' % (len(who) * COUNTS, len(who), time.monotonic() - began))
    end(*who)


@test(timeout=60)
def holders_are_shown(c):
    """coterie locks and .coterie/locks: the same on all nodes."""
    a, b = lockers(c, 'shown', (1, 2))
    eq(a.do('lock', 'wr', 5, 10), 'ok')
    b.ask('lock', 'rd', 5, 10)
    waits(b)
    c.wait_equal()
    for n in ALL:
        eq([(x['node'], x['kind'], x['mode'], x['state'], x['start'], x['end'], x['path']) for x in shown(c, n)],
           [(1, 'range', 'exclusive', 'held', 5, 14, '/shown'), (2, 'range', 'shared', 'waits', 5, 14, '/shown')], 'locks on node %d' % n)
        eq(len((c.mnt(n) / '.coterie/locks').read_text().splitlines()), 2, 'lines on node %d' % n)
    eq(a.do('close'), 'ok')
    eq(b.answer(), 'ok')
    end(a, b)


@test(timeout=30)
def closes_cost_nothing(c):
    """Closing a file through which nobody locked is no operation."""
    c.wait_primary(ALL, 30, synced=3)
    c.write(1, 'quiet', 'x')
    c.wait(lambda: shown(c, 1) == [], 20, 'the locks of earlier processes are gone')
    c.wait_equal()
    before = c.status(1)['counters']['operations']
    for _ in range(20):
        c.read(1, 'quiet')
    at_most(c.status(1)['counters']['operations'] - before, 0, 'operations')


@test(timeout=90)
def holders_die(c):
    """kill -9 of a process, then of a daemon, then of a whole node's network: others get the lock."""
    a, b, d = lockers(c, 'deaths')
    eq(a.do('flock', 'ex'), 'ok')
    b.ask('flock', 'ex')
    waits(b)
    a.kill()
    eq(b.answer(), 'ok', 'after the process was killed')
    d.ask('flock', 'ex')
    waits(d)
    began = time.monotonic()
    c.script('kill', 2, 'daemon')
    eq(d.answer(), 'ok', 'after its daemon was killed')
    c.notes.append('%.2f s after the daemon was killed' % (time.monotonic() - began))
    b.kill()
    c.script('start', 2, 'daemon')
    c.wait_primary(ALL, 20, synced=3)
    b = Locker(c, 2, 'deaths')
    eq(b.do('flock', 'ex', 'nb'), 'EAGAIN')
    eq(d.do('flock', 'un'), 'ok')
    eq(b.do('flock', 'ex', 'nb'), 'ok')
    end(b, d)
    c.wait_equal()


@test(timeout=90)
def cut_off_holder(c):
    """A holder on a node that is cut off loses its lock to the majority; back again, what it writes is refused until it has locked anew."""
    a, b, d = lockers(c, 'cut')
    eq(d.do('flock', 'ex'), 'ok')
    eq(d.do('write', 'first'), 'ok')
    eq(d.do('sync'), 'ok')  # if the write were lost, this descriptor would fail for good
    a.ask('flock', 'ex')
    waits(a)
    c.script('partition', '3', '1,2')
    c.wait_not_primary(3, 20)
    eq(a.answer(), 'ok', 'in the majority')
    eq(a.do('write', 'other'), 'ok')
    eq(d.do('write', 'too late'), 'EROFS')
    c.script('heal')
    c.wait_primary(ALL, 30, synced=3)
    eq(d.do('write', 'too late'), 'EIO')
    eq(d.do('flock', 'ex', 'nb'), 'EAGAIN')
    eq(a.do('flock', 'un'), 'ok')
    eq(d.do('flock', 'ex'), 'ok')
    eq(d.do('write', 'again'), 'ok')
    eq(d.do('flock', 'un'), 'ok')
    for n in ALL:
        c.wait(lambda: c.read(n, 'cut') == 'again', 5, 'the content on node %d' % n)
    end(a, b, d)
    c.wait_equal()


@test(timeout=90)
def waiting_survives(c):
    """Who waits on a node that is cut off goes on waiting, can be interrupted, and gets the lock when the node is back."""
    a, b, d = lockers(c, 'patience')
    eq(a.do('flock', 'ex'), 'ok')
    d.ask('flock', 'ex')
    other = Locker(c, 3, 'patience')
    other.ask('flock', 'sh')
    waits(d, other)
    c.script('partition', '3', '1,2')
    c.wait_not_primary(3, 20)
    still_wait(d, other)
    other.interrupt()
    eq(other.answer(), 'EINTR')
    still_wait(d)
    c.script('heal')
    c.wait_primary(ALL, 30, synced=3)
    waits(d)
    eq(a.do('flock', 'un'), 'ok')
    eq(d.answer(), 'ok')
    eq(d.do('flock', 'un'), 'ok')
    c.wait(lambda: b.do('flock', 'ex', 'nb') == 'ok', 20, 'what was interrupted has no lock')
    end(a, b, d, other)
    c.wait_equal()


@test(timeout=90)
def unlocking_without_a_quorum(c):
    """Nobody has a quorum, so nobody excludes the holder. It keeps the file open, as a database does."""
    a, b = lockers(c, 'outage', (1, 2))
    eq((a.do('flock', 'ex'), a.do('lock', 'wr', 0, 20)), ('ok', 'ok'))
    c.script('partition', '1,2', '3')
    c.wait_primary((1, 2), 30, synced=2)
    c.script('partition', '1', '2', '3')
    c.wait_not_primary(1, 30)
    eq((a.do('flock', 'un'), a.do('lock', 'un', 0, 10)), ('ok', 'ok'))
    c.script('partition', '1,2', '3')
    c.wait_primary((1, 2), 30, synced=2)
    c.wait(lambda: b.do('flock', 'ex', 'nb') == 'ok', 10, 'the file is unlocked')
    c.wait(lambda: b.do('lock', 'wr', 0, 10, 'nb') == 'ok', 10, 'the range is unlocked')
    eq(b.do('lock', 'wr', 10, 10, 'nb'), 'EAGAIN')
    end(a, b)
    c.script('heal')
    c.wait_primary(ALL, 30, synced=3)
    c.wait_equal()


@test(timeout=120)
def cold_start(c):
    """All daemons are killed: no lock survives them."""
    a, b, d = lockers(c, 'cold')
    eq(a.do('flock', 'ex'), 'ok')
    eq(b.do('lock', 'wr', 0, 0), 'ok')
    for w in (a, b, d):
        w.kill()
    for n in ALL:
        c.script('kill', n, 'daemon')
    for n in ALL:
        c.script('start', n, 'daemon')
    c.wait_primary(ALL, 60, synced=3)
    a, b = Locker(c, 3, 'cold'), Locker(c, 1, 'cold')
    c.wait(lambda: a.do('flock', 'ex', 'nb') == 'ok', 10, 'the lock is free')
    c.wait(lambda: b.do('lock', 'wr', 0, 0, 'nb') == 'ok', 10, 'the other one as well')
    end(a, b)
    c.wait_equal()
