"""Floods of unique names, whose rows the history keeps in segments."""
import contextlib
import os
import random
import sqlite3

from history_queries import now

BATCH = 1000


def check_health(d, count, checkpoint=True):
    """Returns the path of the last check, and a position at which it had its content."""
    for number in range(count):
        path = d.mnt / f'health/tmp.{random.getrandbits(48):012x}'
        fd = os.open(path, os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0o600)
        os.write(fd, b'ok\n')
        os.close(fd)
        at = now(d) if number == count - 1 else None
        path.unlink()
    d.sync(checkpoint=checkpoint)
    return path, at


def sql(d, statement, *values):
    with contextlib.closing(sqlite3.connect(d.db)) as db, db:
        return db.execute(statement, values).fetchall()


def format_of(d):
    return sql(d, "SELECT data FROM history_paths WHERE path = x''")[0][0][4]


def flooded(t, **kw):
    d = t.daemon(**kw)
    (d.mnt / 'health').mkdir()
    return d, [check_health(d, BATCH) for _ in range(4)]
