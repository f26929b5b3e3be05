"""A process that locks: one command per line, one answer each: ok, the name of an errno, EINTR after SIGALRM, or what was found.

open PATH | close | flock sh|ex|un [nb] | lock rd|wr|un START LENGTH [nb] | ofd rd|wr|un START LENGTH [nb] | get rd|wr START LENGTH |
write TEXT | sync | count N ADD (adds ADD to the number in the file, N times, each under the lock)"""
import errno
import fcntl
import os
import signal
import struct
import sys

TYPES = {'rd': fcntl.F_RDLCK, 'wr': fcntl.F_WRLCK, 'un': fcntl.F_UNLCK}
FLOCKS = {'sh': fcntl.LOCK_SH, 'ex': fcntl.LOCK_EX, 'un': fcntl.LOCK_UN}
NAMES = {v: k for k, v in TYPES.items()}
F_OFD_SETLK, F_OFD_SETLKW = 37, 38


class Alarm(Exception):
    pass


def ring(*_):
    raise Alarm


def pack(kind, start, length):
    return struct.pack('hhqqi4x', TYPES[kind], os.SEEK_SET, int(start), int(length), 0)


def count(fd, times, add):
    for _ in range(int(times)):
        fcntl.flock(fd, fcntl.LOCK_EX)
        value = int(os.pread(fd, 100, 0) or b'0')
        os.pwrite(fd, b'%d' % (value + int(add)), 0)
        fcntl.flock(fd, fcntl.LOCK_UN)


def do(fd, word, *args):
    if word == 'open':
        return os.open(args[0], os.O_RDWR | os.O_CREAT, 0o644)
    if word == 'close':
        os.close(fd)
    elif word == 'flock':
        fcntl.flock(fd, FLOCKS[args[0]] | (fcntl.LOCK_NB if 'nb' in args else 0))
    elif word == 'lock':
        fcntl.fcntl(fd, fcntl.F_SETLK if 'nb' in args or args[0] == 'un' else fcntl.F_SETLKW, pack(*args[:3]))
    elif word == 'ofd':
        fcntl.fcntl(fd, F_OFD_SETLK if 'nb' in args else F_OFD_SETLKW, pack(*args[:3]))
    elif word == 'get':
        kind, _, start, length, pid = struct.unpack('hhqqi4x', fcntl.fcntl(fd, fcntl.F_GETLK, pack(*args[:3])))
        return '%s %d %d %d' % (NAMES[kind], start, length, pid) if NAMES[kind] != 'un' else 'free'
    elif word == 'sync':
        os.fsync(fd)
    elif word == 'write':
        os.pwrite(fd, args[0].encode(), 0)
    elif word == 'count':
        count(fd, *args)
    return 'ok'


def main():
    signal.signal(signal.SIGALRM, ring)
    fd = -1
    for line in sys.stdin:
        try:
            answer = do(fd, *line.split())
        except Alarm:
            answer = 'EINTR'
        except OSError as e:
            answer = 'EDEADLK' if e.errno == errno.EDEADLK else errno.errorcode[e.errno]
        if line.startswith('open') and isinstance(answer, int):
            fd, answer = answer, 'ok'
        print(answer, flush=True)


main()
