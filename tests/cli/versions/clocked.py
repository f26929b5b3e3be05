"""Moves the wall clock of one daemon (cluster/clockjump.c)."""
import datetime
import os
import struct
import time

from daemon import preloading


class Clocked:
    """A daemon whose wall clock can be set."""

    def __init__(self, t, name='d', **options):
        self.d = t.daemon(name, start=False, **options)
        self.file, self.offset = self.d.base / 'clock', 0
        self.file.write_bytes(bytes(8))
        self.env = dict(os.environ, **preloading('libclockjump.so'),
                        COTERIE_CLOCK_FILE=str(self.file))

    def start(self):
        return self.d.start(env=self.env)

    def set(self, offset):
        self.offset = offset
        with open(self.file, 'r+b') as f:
            f.write(struct.pack('=q', offset))

    def read(self):
        return datetime.datetime.fromtimestamp(time.time() + self.offset, datetime.UTC).isoformat()
