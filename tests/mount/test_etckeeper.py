"""The packages' hook keeps a tree out of etckeeper's repository."""
import os
import shutil
import subprocess
from pathlib import Path

from harness import eq, test
from machine import need_program

HOOK = Path(__file__).parents[2] / 'cmake/package/etckeeper/ignore-tree'


def git(etc, *words):
    return subprocess.run(['git', '-C', etc, *words], check=True, capture_output=True,
                          text=True).stdout


def run_hook(etc):
    """As etckeeper does. Returns what git would then commit."""
    subprocess.run([HOOK], cwd=etc, env={**os.environ, 'VCS': 'git'}, check=True,
                   capture_output=True)
    git(etc, 'add', '--all')
    return git(etc, 'ls-files', '-z').split('\0')[:-1]


@test
def no_mount_of_a_tree_is_committed(t):
    need_program('git', 'findmnt')
    d = t.daemon()
    (d.mnt / 'key').write_text('secret')
    etc = t.dir / 'etc'
    odd = etc / 'a [b]*' / 'tree'
    for directory in odd, etc / 'coterie', etc / 'later', etc / 'a b' / 'tree':
        directory.mkdir(parents=True)
    (etc / 'a b/tree/local').touch()
    (etc / 'coterie/other.conf').write_text(f'# mountpoint = {etc}/coterie\n'
                                            f'mountpoint = {etc}/later/ \n')
    (etc / '.gitignore').write_text('*.old')
    git(etc, 'init', '--quiet')
    wanted = ['.gitignore', 'a b/tree/local', 'coterie/other.conf']
    subprocess.run(['mount', '--bind', d.mnt, odd], check=True)
    try:
        git(etc, 'add', '--all')  # before the package was installed
        eq(run_hook(etc), wanted)
        shutil.copy(d.mnt / 'key', etc / 'later')
        eq(run_hook(etc), wanted)
    finally:
        subprocess.run(['umount', odd], check=True)
    eq((etc / '.gitignore').read_text(), '*.old\n/a\\ \\[b\\]\\*/tree\n/later\n')
    eq((d.mnt / 'key').read_text(), 'secret')
