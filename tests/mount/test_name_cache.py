"""The kernel's name cache on a standalone node, also with the notifications of older kernels."""
import os
import subprocess
import sys

from daemon import Meter
from files import put
from harness import at_most, eq, test

KERNELS = {'this': [], 'unpruned': ['--epoch=no'], 'unexpired': ['--expire=no']}
LOOK = 'import os, sys\nprint(flush=True)\nwhile True: os.path.exists(sys.argv[1])'


@test
def a_quiet_path_is_cached(t):
    for name, options in KERNELS.items():
        d = t.daemon(name, options=options)
        os.makedirs(d.mnt / 'a/b/c')
        put(d.mnt / 'a/b/c/file', b'x')
        with Meter(d) as m:
            for _ in range(1000):
                os.stat(d.mnt / 'a/b/c/file')
        at_most(m['fuse_requests'], 50, 'requests for 1,000 calls, %s' % name)
        t.note('%s: %d requests for 1,000 calls' % (name, m['fuse_requests']))


@test
def a_rename_beside_a_stat_keeps_mounts(t):
    for name, options in KERNELS.items():
        d = t.daemon(name, options=options)
        a, b = d.mnt / 'a', d.mnt / 'b'
        os.makedirs(a / 'point')
        subprocess.run(['mount', '-t', 'tmpfs', 'none', a / 'point'], check=True)
        looker = subprocess.Popen([sys.executable, '-c', LOOK, a], stdout=subprocess.PIPE)
        try:
            looker.stdout.readline()
            os.chdir(a)
            for i in range(200):
                os.rename(a, b)
                eq(os.getcwd(), str(b), 'round %d, %s' % (i, name))
                os.rename(b, a)
                eq(os.path.ismount(a / 'point'), True, 'round %d, %s' % (i, name))
        finally:
            os.chdir('/')
            looker.kill()
            looker.wait()
        subprocess.run(['umount', a / 'point'], check=True)
