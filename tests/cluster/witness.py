"""Compares what each node says about being writable with real writes, while faults go on."""
import errno
import os
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager

from harness import eq

IN_A_ROW = 3  # the answer may change, and change back, around a single write


def claim(c, node):
    status = c.status(node)
    return status and (status['writable'], status['pid'], status['adopted'], status['reason'])


def compare(c, node, over):
    """Returns the number of comparisons, and the claims that were wrong."""
    count, streak, wrong = 0, 0, set()
    while not over.wait(0.3):
        before, error = claim(c, node), 0
        if not before:
            continue
        try:
            os.utime(c.mnt(node))
        except OSError as e:
            error = e.errno
        if claim(c, node) != before:
            streak = 0
            continue
        count += 1
        refused = error == errno.EROFS or (error and 'is full' in before[-1])
        streak = streak + 1 if (refused if before[0] else not error) else 0
        if streak >= IN_A_ROW:
            wrong.add((node, before, error))
    return count, wrong


@contextmanager
def writable_is_true(c, nodes):
    over = threading.Event()
    pool = ThreadPoolExecutor(len(nodes))
    runs = [pool.submit(compare, c, node, over) for node in nodes]
    try:
        yield
    finally:
        over.set()
        pool.shutdown(wait=False)  # after a failure, a write may wait for a stopped daemon
    counts, wrong = zip(*(run.result() for run in runs))
    c.notes.append(f'"writable" was compared with {sum(counts)} writes')
    eq(set().union(*wrong), set(), 'node, its claim, and the error of a write')
