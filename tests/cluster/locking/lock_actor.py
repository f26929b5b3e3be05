"""Programs that hold locks on node 3, and what the cluster says of them."""
import json
import subprocess
import sys

OPEN_WAL = ('import sqlite3; db = sqlite3.connect("/mnt/{}", isolation_level=None); '
            'db.execute("PRAGMA journal_mode=WAL"); db.execute("CREATE TABLE IF NOT EXISTS t(v)")')
INSERT = 'db.execute("INSERT INTO t VALUES(1)")'
# Runs each line of its input, and prints "ok" or the error.
ACTOR = '''
import errno, fcntl, os, sqlite3, struct, subprocess, sys, threading
from fcntl import LOCK_EX, LOCK_SH, flock, lockf
def lock(name, how=fcntl.flock):
    f = open('/mnt/' + name, 'w')
    how(f, fcntl.LOCK_EX)
    return f
def write(name, text='stale'):
    with open('/mnt/' + name, 'w') as f:
        f.write(text)
files = []
def take(name, how, *args):
    files.append(open('/mnt/' + name, 'r+'))
    how(files[-1], *args)
def ofd(f, start):
    fcntl.fcntl(f, fcntl.F_OFD_SETLKW, struct.pack('hhqqi4x', fcntl.F_WRLCK, 0, start, 10, 0))
def lock_in_thread(name):
    f = open('/mnt/' + name)
    thread = threading.Thread(target=fcntl.flock, args=(f, fcntl.LOCK_EX))
    thread.start()
    thread.join()
    return f
for line in sys.stdin:
    try:
        exec(line)
        print('ok', flush=True)
    except OSError as e:
        print(errno.errorcode[e.errno], flush=True)
    except sqlite3.Error as e:
        print(e.sqlite_errorname, flush=True)
'''


def start(c, stack, *argv):
    """Runs a command on node 3 until it prints "ready"."""
    process = subprocess.Popen(
        ['nsenter', '-t', str(c.init_pid(3)), '-m', '-n', '-u', '-p', '--', *map(str, argv)],
        stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
    stack.callback(process.kill)
    return process


def actor(c, stack, *prefix):
    process = start(c, stack, *prefix, sys.executable, '-c', ACTOR)
    stack.callback(process.stdin.close)  # this ends it; the signal reaches only nsenter

    def do(line):
        process.stdin.write(line + '\n')
        process.stdin.flush()
        return process.stdout.readline().strip()
    return do


def fenced(c):
    locks = json.loads(c.coterie(3, 'locks', '--json').stdout)
    return sorted(lock['path'] for lock in locks if lock['state'] == 'fenced')


def held(c, node):
    locks = json.loads(c.coterie(node, 'locks', '--json').stdout)
    return sorted(lock['path'] for lock in locks if lock['state'] == 'held')


def count_rows(c, node, name):
    code = f'{OPEN_WAL.format(name)}; print(*db.execute("SELECT count(*) FROM t").fetchone())'
    return int(c.inside(node, 'python3', '-c', code).stdout)
