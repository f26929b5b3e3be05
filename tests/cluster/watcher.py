#!/usr/bin/env python3
"""Watches paths with inotify(7) and prints each event as a line of JSON: [path that is watched, [flags], name, cookie]. The first line is "ready".
It ends with its standard input.
usage: watcher.py [--mask=NUMBER] PATH...
"""
import ctypes
import json
import os
import select
import struct
import sys

FLAGS = ('ACCESS', 'MODIFY', 'ATTRIB', 'CLOSE_WRITE', 'CLOSE_NOWRITE', 'OPEN', 'MOVED_FROM', 'MOVED_TO', 'CREATE', 'DELETE', 'DELETE_SELF', 'MOVE_SELF')
MORE = {13: 'UNMOUNT', 14: 'Q_OVERFLOW', 15: 'IGNORED', 30: 'ISDIR'}
ALL = 0xfff


def main():
    libc = ctypes.CDLL(None, use_errno=True)
    fd = libc.inotify_init1(os.O_NONBLOCK | os.O_CLOEXEC)
    names = dict(enumerate(FLAGS), **{}) | MORE
    mask, watched = ALL, {}
    for path in sys.argv[1:]:
        if path.startswith('--mask='):
            mask = int(path.partition('=')[2], 0)
            continue
        wd = libc.inotify_add_watch(fd, path.encode(), mask)
        if wd < 0:
            raise OSError(ctypes.get_errno(), path)
        watched[wd] = path
    print('"ready"', flush=True)
    while True:
        ready = select.select([fd, 0], [], [])[0]
        if 0 in ready:
            return
        data, at, lines = os.read(fd, 65536), 0, []
        while at < len(data):
            wd, flags, cookie, length = struct.unpack_from('iIII', data, at)
            name = data[at + 16:at + 16 + length].rstrip(b'\0').decode()
            at += 16 + length
            lines.append(json.dumps([watched.get(wd, ''), [n for b, n in sorted(names.items()) if flags & 1 << b], name, cookie]))
        print('\n'.join(lines), flush=True)


main()
