"""Stands in for a daemon whose main thread takes no signal until FIFO is opened for writing.

usage: slow_to_stop.py FIFO      prints its process id, as the /proc that it sees shows it"""
import ctypes
import os
import sys
import threading
from pathlib import Path

CLONE_NEWPID = 0x20000000

Path('/proc/self/comm').write_text('coteried')
threading.Thread(target=threading.Event().wait).start()
assert ctypes.CDLL(None).unshare(CLONE_NEWPID) == 0  # the child has the same name, so hide it
print(os.readlink('/proc/self'), flush=True)
os.posix_spawn('/bin/true', ['true'], {},
               file_actions=[(os.POSIX_SPAWN_OPEN, 0, sys.argv[1], os.O_RDONLY, 0)])
