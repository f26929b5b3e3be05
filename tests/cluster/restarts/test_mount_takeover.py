"""A member's mount survives its daemon, and then shows what the other nodes wrote meanwhile."""
import errno
import fcntl
import multiprocessing
import os
import random
import signal
import socket
import subprocess
import sys
import time

from daemon import Control
from harness import eq, fails, group_options, test, volume
from model_worker import Worker
from test_guardian import daemon_of
from workload import difference, snapshot

group_options(__name__, long=True)

ALL = (1, 2, 3)
KILLS = int(os.environ.get('COTERIE_KILLS') or volume(4, 15, soak=200))
SEED = int(os.environ.get('COTERIE_SEED', '1'))
# The load's priority from the kill to the takeover: on one emulated processor it starves the start.
LOAD_NICE = int(os.environ.get('COTERIE_LOAD_NICE', '0'))
QUICK_S = 2  # the third crash in a row within this time after a start ends the mount
TOOK_OVER = 'took over the mount of the crashed daemon'
# How a call fails that was under way, or that uses a lost descriptor.
INTERRUPTIONS = (errno.EINTR, errno.ECONNABORTED, errno.EIO, errno.ESTALE)
WATCHER = '''import time
from inotify_watch import IN_CREATE, IN_DELETE, Watch
watch = Watch(b'/mnt/w', IN_CREATE | IN_DELETE)
print(flush=True)
while not {'made', 'removed'} <= set(watch.read()):
    time.sleep(0.02)
'''
# An emulated machine needs long to start a daemon.
OPTIONS = ('--dead-mount-delay=10min',)


def logged(c, node, text):
    return (c.mnt(node).parent / 'run/coterie/coteried.log').read_text().count(text)


# These start as few processes as possible, for the sake of emulated machines.

def wait_synced(c, nodes):
    def is_synced(node):
        status = Control(c.mnt(node).parent / 'run/coterie').status()
        return status['primary'] and sum(m['synced'] for m in status['members']) == len(nodes)
    c.wait(lambda: all(map(is_synced, nodes)), 30, 'nodes %s are synced' % (nodes,))


def anew(c):
    c.wait_primary(ALL, 30, synced=3)
    for node in ALL:
        c.coterie(node, 'restart')  # earlier crashes no longer count
    wait_synced(c, ALL)


def kill(c, node, wait=True):
    """With `wait`, returns when the others go on without it, and its caches are expired."""
    os.kill(daemon_of(c, node), signal.SIGKILL)
    if wait:
        wait_synced(c, [n for n in ALL if n != node])
        eq(has_expired_caches(c, node), True)


def has_expired_caches(c, node):
    """The guardian offers the mount only then."""
    with socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET) as guardian:
        guardian.connect(str(c.mnt(node).parent / 'run/coterie/keeper.sock'))
        return guardian.recv(2) != b''


def start(c, node):
    before = logged(c, node, TOOK_OVER)
    c.start_daemon(node, *OPTIONS)
    eq((logged(c, node, TOOK_OVER) - before, logged(c, node, 'another coteried')), (1, 0))


def waits(pid):
    """For a reply, or for a page that is being read ahead."""
    with open('/proc/%d/stack' % pid) as f:
        stack = f.read()
    return 'fuse' in stack or 'filemap_read' in stack


@test(timeout=60)
def waiting_calls_see_what_was_written_meanwhile(c):
    anew(c)
    here, there = c.mnt(2) / 'w', c.mnt(1) / 'w'
    (there / 'old-place').mkdir(parents=True)
    for name in ('changed', 'replaced', 'removed', 'held'):
        (there / name).write_text('old')
        eq((here / name).read_text(), 'old')
    eq(((here / 'made').exists(), len(os.listdir(here))), (False, 5))
    c.inside(2, 'sh', '-c', 'mkdir /mnt/w/old-place/m && mount -t tmpfs none /mnt/w/old-place/m && '
             'touch /mnt/w/old-place/m/mark')
    watcher = subprocess.Popen(['nsenter', '-t', str(c.init_pid(2)), '-m', '-p', sys.executable,
                                '-c', WATCHER], stdout=subprocess.PIPE)
    watcher.stdout.readline()
    held = os.open(here / 'held', os.O_RDONLY)
    eq(os.pread(held, 2, 0), b'ol')
    kill(c, 2)
    for name in ('changed', 'made', 'next', 'held'):
        (there / name).write_text('new text')
    os.rename(there / 'next', there / 'replaced')
    os.rename(there / 'old-place', there / 'new-place')
    os.unlink(there / 'removed')
    calls = {('cat', here / 'changed'): 'new text', ('cat', here / 'replaced'): 'new text',
             ('cat', here / 'made'): 'new text', ('cat', here / 'removed'): '',
             ('stat', '-c', '%s', here / 'changed'): '8\n', ('head', '-c', '2'): 'ne',
             ('ls', here): 'changed\nheld\nmade\nnew-place\nreplaced\n'}
    callers = [subprocess.Popen(argv, stdin=held if argv[0] == 'head' else None, text=True,
                                stdout=subprocess.PIPE, stderr=subprocess.DEVNULL)
               for argv in calls]
    c.wait(lambda: all(p.poll() is not None or waits(p.pid) for p in callers), 30, 'the calls wait')
    start(c, 2)
    eq([p.communicate()[0] for p in callers], list(calls.values()))
    eq(os.pread(held, 99, 0), b'new text')
    eq(c.wait_ended(watcher, 'the watcher learns of both names', 10), 0)
    eq(c.inside(2, 'ls', '/mnt/w/new-place/m').stdout, 'mark\n')
    c.inside(2, 'umount', '/mnt/w/new-place/m')
    os.close(held)


@test(timeout=60)
def locks_end_with_the_daemon(c):
    anew(c)
    c.write(1, 'lock', 'content')
    holder, reader = (os.open(c.mnt(2) / 'lock', os.O_RDONLY) for _ in range(2))
    fcntl.flock(holder, fcntl.LOCK_EX)
    kill(c, 2)
    c.inside(1, 'flock', '-w', '60', '/mnt/lock', 'true')
    start(c, 2)
    fails(errno.EIO, fcntl.flock, holder, fcntl.LOCK_EX)
    eq(os.read(reader, 99), b'content')
    fails(errno.EIO, os.close, holder)
    os.close(reader)


@test(timeout=60)
def without_a_quorum_the_old_tree_is_served(c):
    anew(c)
    c.write(1, 'alone', 'content')
    reader = os.open(c.mnt(3) / 'alone', os.O_RDONLY)
    kill(c, 3)
    c.script('kill', 3, 'corosync')
    start(c, 3)
    eq(os.read(reader, 99), b'content')
    os.close(reader)
    c.script('start', 3, 'corosync')


@test(timeout=60)
def all_at_once(c):
    """The first to start has no quorum, and must not wait for one while the others' time runs."""
    anew(c)
    for node in ALL:
        kill(c, node, wait=False)
    start(c, 1)
    eq(logged(c, 1, 'serving before'), 0)
    for node in (2, 3):
        start(c, node)


@test(timeout=60)
def a_daemon_that_is_stopped_while_it_catches_up_is_reported(c):
    anew(c)
    kill(c, 3)
    c.script('stop', 3, 'corosync')
    starter = subprocess.Popen(['nsenter', '-t', str(c.init_pid(3)), '-m', '-n', '-u', '-p',
                                c.bin / 'coteried', '--db', '/var/lib/coterie/tree.db',
                                '--hang-report=500ms', *OPTIONS, '/mnt'])
    c.wait(lambda: c.status(3), 30, 'the daemon has the mount')
    signal_daemon = 'kill -%s $(cat /run/coterie/coteried.pid)'
    c.inside(3, 'sh', '-c', signal_daemon % 'STOP')
    c.wait(lambda: logged(c, 3, 'it received SIGSTOP'), 30, 'the guardian reports it')
    c.inside(3, 'sh', '-c', signal_daemon % 'CONT')
    c.script('cont', 3, 'corosync')
    eq(c.wait_ended(starter, 'the start'), 0)


# --- under load

def collide(directory, seed, done):
    """Changes and looks up a few names that the other nodes change too. Any call may fail."""
    rng = random.Random(seed)
    calls = [lambda a, b: a.write_text(b.name * rng.randrange(2000)), lambda a, b: a.read_text(),
             os.rename, os.link, lambda a, b: os.unlink(a), lambda a, b: os.mkdir(a),
             lambda a, b: os.rmdir(a), lambda a, b: os.listdir(a.parent), lambda a, b: os.stat(a)]
    while not done.value:
        try:
            rng.choice(calls)(*(directory / str(rng.randrange(8)) for _ in range(2)))
        except OSError as e:
            assert e.errno != errno.ENOTCONN
        time.sleep(0.001)


def count(path, acknowledged, done):
    """Replaces a file by one with the next number."""
    while not done.value:
        path.with_suffix('.new').write_text(str(acknowledged.value + 1))
        os.rename(path.with_suffix('.new'), path)
        acknowledged.value += 1
        time.sleep(0.002)


def read_count(path, acknowledged, dead, done):
    """What is begun once the node is known to be dead shows all that was acknowledged before."""
    while not done.value:
        at_least = acknowledged.value if dead.value else 0
        try:
            seen = int(path.read_text())
            assert seen >= at_least, 'read %d after %d was acknowledged' % (seen, at_least)
        except OSError as e:
            assert e.errno in INTERRUPTIONS, e
        time.sleep(0.002)


def by_name(directory):
    """Without a listing, which could refresh the names."""
    return {n: os.path.exists(directory / n) and os.stat(directory / n).st_ino for n in '01234567'}


def renice(*processes, to):
    for process in processes if LOAD_NICE else ():
        os.setpriority(os.PRIO_PROCESS, process.pid, to)


def kill_under_load(c, rng, number, workers, acknowledged):
    victim, other = ALL[number % 3], ALL[(number + 1) % 3]
    done, dead = (multiprocessing.RawValue('b', 0) for _ in range(2))
    jobs = [(collide, c.mnt(n) / 'shared', rng.random()) for n in ALL]
    jobs += [(count, c.mnt(other) / 'count', acknowledged),
             (read_count, c.mnt(victim) / 'count', acknowledged, dead)]
    processes = [multiprocessing.Process(target=f, args=(*args, done)) for f, *args in jobs]
    try:
        for process in processes:
            process.start()
        for node, worker in workers.items():
            worker.start(SEED * 1000 + number, until=lambda: done.value,
                         interruptions=INTERRUPTIONS if node == victim else ())
        time.sleep(rng.uniform(0.05, 0.3))
        warm_up = rng.randrange(3, 15)
        c.wait(lambda: workers[victim].begun() >= warm_up, 30, 'the load runs')
        renice(*processes, *workers.values(), to=LOAD_NICE)
        wait = rng.random() < 0.5
        kill(c, victim, wait)
        dead.value = wait
        start(c, victim)
        dead.value = 1
        renice(*processes, *workers.values(), to=0)
        before = acknowledged.value
        c.wait(lambda: acknowledged.value > before, 30, 'the load goes on')
        time.sleep(rng.uniform(0, 0.2))
    finally:
        done.value = 1
    for process in processes:
        process.join()
    eq([p.exitcode for p in processes], [0] * len(processes))
    for worker in workers.values():
        worker.wait()
    wait_synced(c, ALL)
    eq(by_name(c.mnt(victim) / 'shared'), by_name(c.mnt(other) / 'shared'))
    for worker in workers.values():
        worker.check()
    wanted = snapshot(c.mnt(other))
    for node in ALL:
        eq(difference(snapshot(c.mnt(node)), wanted), '', 'node %d against %d' % (node, other))


@test(timeout=60 + 10 * KILLS)
def kills_under_load_lose_nothing(c):
    anew(c)
    rng, acknowledged = random.Random(SEED), multiprocessing.RawValue('q', 0)
    (c.mnt(1) / 'shared').mkdir()
    c.write(1, 'count', '0')
    workers = {n: Worker(c, c.mnt(n), n) for n in ALL}
    started = dict.fromkeys(ALL, 0)
    for number in range(KILLS):
        victim = ALL[number % 3]
        time.sleep(max(0, started[victim] + QUICK_S - time.monotonic()))
        try:
            kill_under_load(c, rng, number, workers, acknowledged)
        except AssertionError as e:
            raise AssertionError('seed %d, kill %d, node %d: %s' % (SEED, number, victim, e)) from e
        started[victim] = time.monotonic()
        if number % 20 == 19:
            print('%d kills so far' % (number + 1), flush=True)
    c.wait_equal()
    anew(c)  # a restart waits for every notification, so none is left over
    c.notes.append('%d kills, %d operations' % (KILLS, sum(w.operations for w in workers.values())))
