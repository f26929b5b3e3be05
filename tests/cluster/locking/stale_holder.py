"""Takes a lock in one of several ways, prints "ready", and changes a file when it reads a line.

usage: stale_holder.py KIND FILE      exit status 1: a call failed, whose errno it prints"""
import errno
import fcntl
import mmap
import os
import sqlite3
import struct
import sys

TEXT = b'stale\n'


def wait():
    print('ready', flush=True)
    sys.stdin.readline()


def write_through(fd):
    wait()
    os.write(fd, TEXT)
    os.fsync(fd)
    os.close(fd)


def locked(path, lock=fcntl.flock, flags=os.O_WRONLY):
    fd = os.open(path, flags)
    lock(fd, fcntl.LOCK_EX)
    return fd


def lock_open_file(fd, _operation):
    fcntl.fcntl(fd, fcntl.F_OFD_SETLKW, struct.pack('hhqqi4x', fcntl.F_WRLCK, 0, 0, 0, 0))


def store(fd):
    memory = mmap.mmap(fd, len(TEXT))
    memory[0]  # noqa: B018 (brings the page in)
    wait()
    memory[:] = TEXT
    memory.flush()


def rename(path):
    locked(path + '.lock')
    with open(path + '.new', 'wb') as f:
        f.write(TEXT)
    wait()
    os.rename(path + '.new', path)


def update_database(path):
    db = sqlite3.connect(path + '.db', isolation_level=None)
    db.execute('PRAGMA journal_mode=MEMORY')
    db.execute('BEGIN')
    db.execute('SELECT * FROM t').fetchall()
    wait()
    try:
        db.execute("UPDATE t SET value = 'stale'")
        db.execute('COMMIT')
    except sqlite3.OperationalError as e:
        raise OSError(errno.EIO, str(e)) from e


KINDS = {
    'flock': lambda path: write_through(locked(path)),
    'fcntl': lambda path: write_through(locked(path, fcntl.lockf)),
    'ofd': lambda path: write_through(locked(path, lock_open_file)),
    'mapped': lambda path: store(locked(path, flags=os.O_RDWR)),
    'claimed': lambda path: store(os.open(path, os.O_RDWR)),
    'rename': rename,
    'sqlite': update_database,
}

if __name__ == '__main__':
    try:
        KINDS[sys.argv[1]](sys.argv[2])
    except OSError as error:
        print(errno.errorcode[error.errno])
        sys.exit(1)
