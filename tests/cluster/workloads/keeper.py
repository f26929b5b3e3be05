"""Clients that keep descriptors and locks across faults: keeper.py DIRECTORY NODE SEED LOG.

Until its standard input ends, one thread per file opens it, writes it in several steps with
pauses between them, and goes on whatever fails. LOG gets a JSON object per open file; kept.py
describes it, and what must hold."""
import errno
import fcntl
import itertools
import json
import os
import random
import sys
import threading
import time

from kept import LOCKS, NODES, old_content

directory, node, seed, log_path = sys.argv[1:]
log, log_lock, ending = open(log_path, 'w', buffering=1), threading.Lock(), threading.Event()


def attempt(call, *arguments):
    """'' or the name of the error."""
    try:
        call(*arguments)
        return ''
    except OSError as e:
        return errno.errorcode[e.errno]


def write_in_steps(r, fd, session, seconds):
    """Some writes follow each other within the time that they are gathered, some do not."""
    until, pace = time.monotonic() + seconds, r.choice((0.3, 0.8, 2.5))
    appends, offset = 'asked' in session, 0
    for step in itertools.count():
        line = '%s %d\n' % (session['id'], step if appends else offset)
        error = attempt(os.pwrite, fd, line.encode(), offset)
        session['calls'].append(['write', line, error])
        offset += 0 if error else len(line)
        if r.random() < 0.15:
            session['calls'].append(['fsync', '', attempt(os.fsync, fd)])
        if time.monotonic() >= until or ending.wait(r.uniform(0, pace)):
            return


def finish(fd, session):
    session['calls'].append(['close', '', attempt(os.close, fd)])
    with log_lock:
        log.write(json.dumps(session) + '\n')


def append_under_lock(r, name, session):
    """A node holds the lock of its own file for long, and takes the others' whenever it can."""
    kind, owner = name.split('-')
    lock = {'flock': fcntl.flock, 'fcntl': fcntl.lockf}[kind]
    fd = os.open(os.path.join(directory, name), os.O_WRONLY | os.O_APPEND)
    session.update(file=name, asked=time.monotonic())
    if attempt(lock, fd, fcntl.LOCK_EX | (0 if owner == node else fcntl.LOCK_NB)):
        attempt(os.close, fd)
        return
    session['granted'] = time.monotonic()
    write_in_steps(r, fd, session, r.uniform(4, 15) if owner == node else 0)
    if r.random() < 0.5:
        attempt(lock, fd, fcntl.LOCK_UN)
    finish(fd, session)


def rewrite(r, name, session):
    """A new file each time, so that every result is still there at the end."""
    session['file'] = session['id']
    path = os.path.join(directory, session['file'])
    with open(path, 'w') as f:
        f.write(old_content(session['id']))
    truncates = r.choice((os.O_TRUNC, 0))
    fd = os.open(path, os.O_WRONLY | truncates)
    ending.wait(r.choice((0, 3)))
    if not truncates and attempt(os.ftruncate, fd, 0):
        attempt(os.close, fd)
        return
    write_in_steps(r, fd, session, r.uniform(2, 15))
    finish(fd, session)


def repeat(work, name):
    r = random.Random('%s %s %s' % (seed, node, name))
    for i in itertools.count():
        attempt(work, r, name, {'id': '%s.%s.%d' % (name, node, i), 'calls': []})
        if ending.wait(r.uniform(0.05, 0.4)):
            return


def fail(arguments):
    sys.excepthook(*arguments[:3])
    os._exit(1)


threading.excepthook = fail
jobs = [(append_under_lock, '%s-%s' % (kind, n)) for kind in LOCKS for n in NODES]
threads = [threading.Thread(target=repeat, args=job)
           for job in jobs + [(rewrite, 'rewritten%d' % i) for i in range(4)]]
for thread in threads:
    thread.start()
sys.stdin.read()
ending.set()
for thread in threads:
    thread.join()
