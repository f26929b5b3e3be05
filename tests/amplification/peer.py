"""pmxcfs as a single node, in namespaces of its own."""
import contextlib
import json
import os
import subprocess
import sys
from pathlib import Path

import writeback
from daemon import wait_until
from machine import Image
from measure import MIB, Result

PATIENCE = 100 * float(os.environ.get('COTERIE_TIMEOUT_FACTOR', '1'))
START = """
mount --bind "$1" /var/lib
for directory in /run /dev/shm; do mount -t tmpfs tmpfs $directory; done
mkdir -p /run/etc/pve
cp -L /etc/passwd /etc/group /etc/nsswitch.conf /etc/ld.so.cache /run/etc
hostname node1
echo '10.77.0.1 node1' >/run/etc/hosts
mount --bind /run/etc /etc
exec "$0" -f -l
"""


class Pmxcfs:
    """Keeps its database in `directory`. `fd` is the root of its mount."""

    def __init__(self, program, directory, env=None):
        while not self.start(program, directory, env):
            assert Path(program).name == 'pmxcfs', f'{program} hangs at its start'
            print('pmxcfs hangs at its start; starting it again', file=sys.stderr)
        self.fd = os.open(self.mount, os.O_RDONLY)

    def start(self, program, directory, env):
        """On a busy machine, pmxcfs sometimes mounts and then answers no request."""
        self.process = subprocess.Popen(['unshare', '-mnu', 'sh', '-ec', START, program, directory],
                                        env=env)
        self.mount = Path(f'/proc/{self.process.pid}/root/etc/pve')
        probe = ['test', '-e', self.mount / '.version']
        try:
            wait_until(lambda: subprocess.run(probe, timeout=PATIENCE / 4).returncode == 0,
                       PATIENCE, 'the mount of pmxcfs')
        except subprocess.TimeoutExpired:
            self.process.kill()
            self.process.wait()
            return False
        return True

    def bench_sizes(self, bin_directory, directory, *words):
        """What `coterie bench sizes` measures in that directory of the mount."""
        command = Path(bin_directory).resolve() / 'coterie'
        done = subprocess.run(
            ['nsenter', '-t', str(self.process.pid), '-m', command,
             'bench', 'sizes', f'/etc/pve/{directory}', '--json', *map(str, words)],
            stdin=subprocess.DEVNULL, capture_output=True, text=True)
        assert done.returncode == 0, done.stderr
        return json.loads(done.stdout)

    def close(self):
        os.close(self.fd)
        self.process.kill()
        self.process.wait()


def measure(program, directory, fs, n, size, update, prepare, **facts):
    """As measure.measure, but update(peer, i) and prepare(peer) write to pmxcfs. It cannot be
    asked for a checkpoint, so what it puts off is not charged."""
    with Image(Path(directory) / 'image', 512 * MIB, fs) as image:
        with contextlib.closing(Pmxcfs(program, image.directory)) as peer:
            prepare(peer)
            image.settle()
            before = image.counters()
            with writeback.as_by_default([Path(image.directory)]):
                for i in range(n):
                    update(peer, i)
            image.settle()
            counted = image.counters() - before
    return Result(n=n, size=size, bytes=counted.written / n, flushes=counted.flushes / n,
                  amplification=counted.written / n / size, fs=fs,
                  log=None, content=None, home=None, rest=None, **facts)
