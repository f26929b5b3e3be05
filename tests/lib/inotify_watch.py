"""A watch with inotify(7) on one directory."""
import ctypes
import os
import select
import struct

IN_CLOSE_WRITE, IN_CREATE, IN_DELETE = 0x8, 0x100, 0x200
IN_ATTRIB, IN_DELETE_SELF, IN_MOVED_TO = 0x4, 0x400, 0x80
LIBC = ctypes.CDLL(None, use_errno=True)
HEAD = struct.Struct('iIII')


class Watch:
    def __init__(self, directory, mask):
        self.fd = LIBC.inotify_init1(os.O_CLOEXEC)
        assert self.fd >= 0 and LIBC.inotify_add_watch(self.fd, bytes(directory), mask) >= 0
        self.names = []

    def read(self):
        """The names of all events so far. An event without a name counts as ''."""
        while select.select([self.fd], [], [], 0)[0]:
            data = os.read(self.fd, 65536)
            while data:
                end = HEAD.size + HEAD.unpack_from(data)[3]
                self.names.append(data[HEAD.size:end].rstrip(b'\0').decode())
                data = data[end:]
        return self.names

    def close(self):
        os.close(self.fd)
