#!/usr/bin/env python3
"""Writes the state that a running daemon hands over, as a golden file for a new version.

usage: make.py BIN-DIRECTORY OUTPUT      needs root; a released version's file never changes"""
import fcntl
import os
import subprocess
import sys
import tempfile
import time
from pathlib import Path


def use_tree(tree, coterie):
    """Returns the processes that wait."""
    named = [os.open(tree / name, os.O_RDWR | os.O_CREAT) for name in 'abcd']
    unlinked = os.open(tree / 'unlinked', os.O_RDWR | os.O_CREAT)
    os.write(unlinked, b'unlinked')
    os.setxattr(unlinked, 'user.name', b'value')
    os.open(tree, os.O_RDWR | os.O_TMPFILE)
    (tree / 'link').symlink_to('target')
    os.open(tree / 'link', os.O_PATH | os.O_NOFOLLOW)
    (tree / 'unlinked').unlink()
    (tree / 'link').unlink()
    os.open(tree, os.O_RDONLY)
    os.open(tree / '.coterie/version', os.O_RDONLY)
    fcntl.flock(named[0], fcntl.LOCK_EX)
    subprocess.run([*coterie, 'node', 'set', 'role', 'golden'], check=True)
    commands = (['flock', tree / 'a', 'true'], ['cat', tree / '.coterie/events'],
                [*coterie, 'watch', '/a'], [*coterie, 'lock', 'job', '--', 'sleep', '100'])
    return [subprocess.Popen(argv, stdout=subprocess.DEVNULL) for argv in commands]


def main():
    programs, output = (Path(arg).resolve() for arg in sys.argv[1:])
    with tempfile.TemporaryDirectory() as name:
        os.chdir(name)
        program, coterie = Path('coteried'), [programs / 'coterie', '--run-dir', 'run']
        program.symlink_to(programs / 'coteried')
        os.mkdir('mnt')
        subprocess.run(['./coteried', '--standalone', '--db', 'tree.db', '--run-dir', 'run',
                        '-o', 'posix_locks=cluster,gather_time=7s', 'mnt'], check=True)
        waiting = use_tree(Path('mnt'), coterie)
        program.unlink()
        program.write_text('#!/bin/sh\n[ -z "$COTERIE_RESUME" ] || '
                           f'cat /proc/$$/fd/${{COTERIE_RESUME%% *}} >{output}\n'
                           f'exec {programs}/coteried "$@"\n')
        program.chmod(0o755)
        time.sleep(3)
        subprocess.run([*coterie, 'restart'], check=True)
        for process in waiting:
            process.kill()
        subprocess.run([*coterie, 'stop'], check=True)


if __name__ == '__main__':
    main()
