"""busy_writer.py KIND PATH: stores 0, 1, 2 and so on until its input ends, and then once more.

Prints "ready", and at the end the accepted numbers, the errors, and whether it still works."""
import fcntl
import json
import select
import sqlite3
import sys
from itertools import count

kind, path = sys.argv[1:]
accepted, errors = [], []
if kind == 'sqlite':
    db = sqlite3.connect(path, isolation_level=None)
    db.executescript('PRAGMA journal_mode=WAL; CREATE TABLE t(v)')
elif kind == 'holder':
    lock = open(path + '.lock', 'w')
    fcntl.flock(lock, fcntl.LOCK_EX)


def store(number):
    if kind == 'sqlite':
        db.execute('INSERT INTO t VALUES(?)', (number,))
        accepted.append(number)
        return
    with open(path, 'ab', 0) as f:
        if kind in ('unlocker', 'closer'):
            fcntl.lockf(f, fcntl.LOCK_EX)
        f.write(b'%d\n' % number)
        accepted.append(number)
        if kind == 'unlocker':
            fcntl.lockf(f, fcntl.LOCK_UN)


def works(number):
    try:
        store(number)
    except (OSError, sqlite3.Error) as e:
        errors.append(getattr(e, 'strerror', None) or str(e))
        return False
    return True


numbers = count()
store(next(numbers))
print('ready', flush=True)
while not select.select([sys.stdin], [], [], 0.005 if works(next(numbers)) else 0.2)[0]:
    pass
goes_on = works(next(numbers))
print(json.dumps({'accepted': accepted, 'errors': sorted(set(errors)), 'goes_on': goes_on}))
