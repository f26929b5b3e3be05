#!/usr/bin/env python3
"""Writes the crash table of a killed daemon, as a golden file for a new version.

usage: make_crash.py BIN-DIRECTORY OUTPUT      needs root; a released version's file never changes"""
import fcntl
import os
import signal
import socket
import subprocess
import sys
import tempfile
import time
from pathlib import Path


def use_tree(tree):
    """Inodes 2 to 6 get handles with the same numbers."""
    os.open(tree / 'a', os.O_RDONLY | os.O_CREAT)
    os.open(tree / 'b', os.O_RDWR | os.O_CREAT)
    fcntl.flock(os.open(tree / 'c', os.O_RDONLY | os.O_CREAT), fcntl.LOCK_EX)
    os.open(tree / 'd', os.O_RDONLY | os.O_CREAT)
    os.open(tree / 'unlinked', os.O_RDWR | os.O_CREAT)
    (tree / 'unlinked').unlink()
    (tree / 'missing').exists()
    return subprocess.Popen(['flock', tree / 'c', 'true'], stderr=subprocess.DEVNULL)


def main():
    programs, output = (Path(arg).resolve() for arg in sys.argv[1:])
    with tempfile.TemporaryDirectory() as name, \
            socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET) as guardian:
        os.chdir(name)
        os.mkdir('mnt')
        subprocess.run([programs / 'coteried', '--standalone', '--db', 'tree.db', '--run-dir', 'run',
                        '-o', 'posix_locks=cluster,dead_mount=detach', 'mnt'], check=True)
        waiting = use_tree(Path('mnt'))
        time.sleep(1)
        os.kill(int(Path('run/coteried.pid').read_text()), signal.SIGKILL)
        waiting.wait()
        guardian.connect('run/keeper.sock')
        _, table, _ = (socket.recv_fds(guardian, 2, 1)[1][0] for _ in range(3))
        used = os.pread(table, 1 << 20, 0).rstrip(b'\0')
        output.write_bytes(used + bytes(64 - len(used) % 8))
        guardian.send(b'X\0')
        guardian.recv(2)


if __name__ == '__main__':
    main()
