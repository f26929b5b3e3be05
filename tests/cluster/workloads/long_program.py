#!/usr/bin/env python3
"""A long-running program of test_long_running_programs.py: long_program.py KIND PATH

It prints "ok" when it has started. For each line of its input, it stores that line and prints "ok"
or the error. It is idle in between, and never repeats a call or opens its file again.
"""
import fcntl
import os
import sqlite3
import sys


def service(path):
    lock = os.open(path + '.lock', os.O_WRONLY | os.O_CREAT | os.O_TRUNC)
    fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)

    def store(value):
        with open(path + '.new', 'w') as f:
            f.write(value)
        os.rename(path + '.new', path)
    return store


def log(path):
    fd = os.open(path, os.O_WRONLY | os.O_CREAT | os.O_APPEND)

    def store(value):
        os.write(fd, value.encode() + b'\n')
        os.fsync(fd)
    return store


def connect(path, mode):
    db = sqlite3.connect(path, isolation_level=None, timeout=0)
    assert db.execute('PRAGMA journal_mode = ' + mode).fetchall() == [(mode,)]
    db.execute('CREATE TABLE IF NOT EXISTS t(value)')
    return db


def writer(path, mode, synchronous='FULL'):
    db = connect(path, mode)
    db.execute('PRAGMA synchronous = ' + synchronous)
    return lambda value: db.execute('INSERT INTO t VALUES (?)', (value,))


def reader(path, mode):
    """Holds a read transaction, and so a read lock, while it is idle."""
    db = connect(path, mode)

    def rows():
        return db.execute('SELECT value FROM t').fetchall()

    def begin():
        db.execute('BEGIN')
        snapshot[:] = rows()

    def store(value):
        assert rows() == snapshot, 'the snapshot has changed'
        db.execute('COMMIT')
        db.execute('INSERT INTO t VALUES (?)', (value,))
        begin()

    snapshot = []
    begin()
    return store


KINDS = {
    'service': service,
    'log': log,
    'journal': lambda path: writer(path, 'delete'),
    'journal-reader': lambda path: reader(path, 'delete'),
    'wal': lambda path: writer(path, 'wal'),
    'wal-normal': lambda path: writer(path, 'wal', 'NORMAL'),
    'wal-reader': lambda path: reader(path, 'wal'),
}


def main():
    store = KINDS[sys.argv[1]](sys.argv[2])
    print('ok', flush=True)
    for line in sys.stdin:
        try:
            store(line.strip())
            print('ok', flush=True)
        except (OSError, sqlite3.Error) as e:
            print(getattr(e, 'sqlite_errorname', ''), repr(e), flush=True)


main()
