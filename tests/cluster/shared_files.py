"""One process of the tests with several writers: shared_files.py ROLE DIRECTORY NUMBER [ARGUMENT...]; prints what it did as JSON.

append COUNT LINES      COUNT lines are appended, each by an open, a write and a close (LINES bytes long and more, so that they differ)
keep COUNT              the same through one descriptor
claim COUNT             creates c0, c1, ... with O_EXCL and writes its number into those that it won
replace SIZE            until its standard input ends, replaces `replaced-SIZE` by rename, each time with a content that checks itself
signalled COUNT         makes, writes, renames and removes, COUNT times and under as many signals at least, of a timer of a millisecond; the errors
check SIZE COUNT how    reads `replaced-SIZE` COUNT times at least, by read or mmap, and says how often it was torn, missing, or older than one seen before
"""
import hashlib
import json
import mmap
import os
import select
import signal
import sys

HASH = 32


def line(node, i, least):
    return b'%s %06d %s\n' % (node.encode(), i, b'x' * (least + i % 37))


def append(directory, node, count, least):
    for i in range(int(count)):
        fd = os.open(os.path.join(directory, 'appended'), os.O_WRONLY | os.O_APPEND | os.O_CREAT, 0o644)
        os.write(fd, line(node, i, int(least)))
        os.close(fd)


def keep(directory, node, count):
    fd = os.open(os.path.join(directory, 'kept'), os.O_WRONLY | os.O_APPEND | os.O_CREAT, 0o644)
    for i in range(int(count)):
        os.write(fd, line(node, i, 20))
        if i % 10 == 9:
            os.fsync(fd)
    os.close(fd)


def claim(directory, node, count):
    won = []
    for i in range(int(count)):
        try:
            fd = os.open(os.path.join(directory, 'c%d' % i), os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0o644)
        except FileExistsError:
            continue
        os.write(fd, node.encode())
        os.close(fd)
        won.append(i)
    return won


def content_of(version, size):
    """The version, a content that follows from it, and a hash of both."""
    body = hashlib.shake_128(b'%d' % version).digest(1024)
    text = b'%012d' % version + (body * (size // 1024 + 1))[:size + version % 4999]
    return hashlib.blake2s(text).digest() + text


def replace(directory, _node, size):
    version, path = 0, os.path.join(directory, 'replaced-' + size)
    while not select.select([0], [], [], 0)[0]:
        version += 1
        with open(path + '.new', 'wb') as f:
            f.write(content_of(version, int(size)))
        os.rename(path + '.new', path)
    return version


def look(path, how):
    fd = os.open(path, os.O_RDONLY)
    try:
        if how == 'mmap':
            with mmap.mmap(fd, 0, prot=mmap.PROT_READ) as m:
                return m[:]
        data = b''
        while piece := os.read(fd, 1 << 20):
            data += piece
        return data
    finally:
        os.close(fd)


def check(directory, _node, size, count, how):
    seen = {'reads': 0, 'torn': 0, 'missing': 0, 'backwards': 0, 'versions': 0}
    last = 0
    while seen['reads'] < int(count) or seen['versions'] < 5:  # of a file that does not change a look says nothing
        seen['reads'] += 1
        try:
            data = look(os.path.join(directory, 'replaced-' + size), how)
        except FileNotFoundError:
            seen['missing'] += 1
            continue
        if hashlib.blake2s(data[HASH:]).digest() != data[:HASH]:
            seen['torn'] += 1
            continue
        version = int(data[HASH:HASH + 12])
        seen['backwards'] += version < last
        seen['versions'] += version != last
        last = version
    return seen


def signalled(directory, node, count):
    errors, signals, path = [], [], os.path.join(directory, 's' + node)
    signal.signal(signal.SIGALRM, lambda *_: signals.append(1))
    signal.siginterrupt(signal.SIGALRM, False)
    signal.setitimer(signal.ITIMER_REAL, 0.001, 0.001)
    i = 0
    while i < int(count) or len(signals) < int(count):
        i += 1
        fd = os.open(path, os.O_WRONLY | os.O_CREAT | os.O_TRUNC)
        os.write(fd, b'x' * i)
        for call in (lambda: os.close(fd), lambda: os.mkdir(path + 'd'), lambda: os.rename(path + 'd', path + 'e'), lambda: os.rmdir(path + 'e')):
            try:
                call()
            except OSError as e:
                errors.append(e.errno)
    signal.setitimer(signal.ITIMER_REAL, 0)
    return [errors, len(signals)]


if __name__ == '__main__':
    role, where, number, *arguments = sys.argv[1:]
    print(json.dumps({'append': append, 'keep': keep, 'claim': claim, 'replace': replace, 'check': check,
                      'signalled': signalled}[role](where, number, *arguments)))
