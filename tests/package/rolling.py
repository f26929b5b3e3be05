"""A cluster of three is upgraded by packages from the programs of the last release to this version, and then to a later one, node after node, while
programs on all nodes write without trying anything twice: no call fails, nothing is lost, and all end with the same digest."""
import fcntl
import os
import re
import tempfile
import threading
import time
from pathlib import Path

import releases
from cluster import Cluster
from roots import Skip, group_options, need_programs, packages_of, run, test

group_options(__name__, tier='nightly', steps=True, properties={'FIXTURES_REQUIRED': 'packages'})

NODES = (1, 2, 3)
# What dpkg writes to, of this node alone; /etc hides what cluster.sh put there.
PRIVATE = r'''
set -eu
mkdir -p /run/over && mount -t tmpfs tmpfs /run/over
for d in usr etc var/lib/dpkg; do
        mkdir -p /run/over/upper/$d /run/over/spare/$d
        mount -t overlay overlay -o lowerdir=/$d,upperdir=/run/over/upper/$d,workdir=/run/over/spare/$d /$d
done
mount --bind "$1/etc" /etc/corosync
rm -rf /etc/coterie /usr/sbin/policy-rc.d
'''


class Writer(threading.Thread):
    """Writes files by one node, with plain calls; pauses when told to."""

    def __init__(self, cluster, node, top):
        super().__init__(daemon=True)
        self.place = cluster.mnt(node) / top / ('by-%d' % node)
        (self.place / 'mounted').mkdir(parents=True)
        self.count, self.errors, self.slowest = 0, [], 0.0
        self.go, self.resting, self.end = threading.Event(), threading.Event(), False
        self.go.set()

    def run(self):
        while not self.end:
            if not self.go.is_set():
                self.resting.set()
                self.go.wait()
                self.resting.clear()
                continue
            began = time.monotonic()
            try:
                self.write(self.count)
            except OSError as e:
                self.errors.append('write %d after %.1f s: %s' % (self.count, time.monotonic() - began, e))
            self.slowest = max(self.slowest, time.monotonic() - began)
            self.count += 1
            time.sleep(0.01)

    def write(self, i):
        new, name = self.place / 'new', self.place / ('f%d' % (i % 50))
        with open(new, 'w') as f:
            f.write('write %d' % i)
            f.flush()
            if i % 10 == 0:
                os.fsync(f.fileno())
        os.rename(new, name)

    def rest(self):
        self.go.clear()
        assert self.resting.wait(60), 'a write does not return'


def install(cluster, node, packages):
    cluster.inside(node, 'dpkg', '--no-triggers', '--log=/dev/null', '-i', *packages, timeout=300)


def start(cluster, node):
    cluster.inside(node, '/usr/sbin/coteried', '--db', '/var/lib/coterie/tree.db', '--run-dir', '/run/coterie', '/mnt', timeout=60)


def versions(cluster):
    return [re.search(r'\d+\.\d+\.\d+', cluster.coterie(n, 'status', '--json').stdout.split('"version"')[1]).group() for n in NODES]


@test
def three_nodes_run_the_release(cluster, build):
    packages, release = packages_of(build / 'package-test/now'), releases.programs(build)
    cluster.script('up', len(NODES), '--no-daemon')
    cluster.is_up = True
    for node in NODES:
        cluster.inside(node, 'sh', '-c', PRIVATE, 'sh', cluster.dir / ('node%d' % node))
        install(cluster, node, packages)
        cluster.inside(node, 'install', release / 'coteried', '/usr/sbin')
        cluster.inside(node, 'install', release / 'coterie', '/usr/bin')
    cluster.coterie(1, 'cluster', 'init', '--db', '/var/lib/coterie/tree.db')
    for node in NODES:
        start(cluster, node)
    cluster.wait_primary(NODES, 60, synced=len(NODES))
    assert versions(cluster) == [releases.LAST] * len(NODES), versions(cluster)


def upgraded_one_after_the_other_no_write_fails(cluster, packages):
    before = versions(cluster)
    top = 'from-' + before[0]
    writers = {node: Writer(cluster, node, top) for node in NODES}
    held = {node: open(writers[node].place / 'held', 'wb', buffering=0) for node in NODES}
    for node, writer in writers.items():
        fcntl.flock(held[node], fcntl.LOCK_EX)
        cluster.inside(node, 'mount', '-t', 'tmpfs', 'hiding', '/mnt/%s/by-%d/mounted' % (top, node))
        writer.start()
    seen, during = [], []
    for node in NODES:
        others = [writers[n] for n in NODES if n != node]
        written = [w.count for w in others]
        install(cluster, node, packages)
        cluster.wait_primary([node], 60, synced=len(NODES))
        during += [w.count - n for w, n in zip(others, written)]
        seen.append(versions(cluster))
        time.sleep(0.5)
    for writer in writers.values():
        writer.rest()
        writer.end = True
        writer.go.set()
    errors = [e for w in writers.values() for e in w.errors]
    assert not errors, errors
    assert min(during) > 0, 'writers did not write while a node was upgraded: %s' % during
    after = seen[-1]
    assert len(set(before)) == 1 and len(set(after)) == 1 and before != after, (before, seen)
    assert len(set(seen[0])) == 2, seen  # both versions were in one cluster
    for node, f in held.items():
        place = '/mnt/%s/by-%d' % (top, node)
        assert cluster.inside(node % len(NODES) + 1, 'flock', '-n', '-E', 9, place + '/held', 'true', check=False).returncode == 9, node
        f.write(b'fails if the lock was lost')
        f.close()
        cluster.inside(node, 'umount', place + '/mounted')  # fails if it was detached
    cluster.wait_equal()
    for node in NODES:
        for n, writer in writers.items():
            for i in range(max(writer.count - 50, 0), writer.count):
                text = (cluster.mnt(node) / top / ('by-%d/f%d' % (n, i % 50))).read_text()
                assert text == 'write %d' % i, (node, n, i, text)
    return '%s -> %s; %d writes, %s of them while a node was upgraded, none failed, the slowest took %.2f s' % (
        before[0], after[0], sum(w.count for w in writers.values()), sum(during), max(w.slowest for w in writers.values()))


@test
def upgraded_to_this_version(cluster, build):
    return upgraded_one_after_the_other_no_write_fails(cluster, packages_of(build / 'package-test/now'))


@test
def upgraded_to_a_later_version(cluster, build):
    return upgraded_one_after_the_other_no_write_fails(cluster, packages_of(build / 'package-test/next'))


@test
def stopped_their_databases_are_sound(cluster, build):
    for node in NODES:
        cluster.coterie(node, 'stop')
        cluster.coterie(node, 'check', '/var/lib/coterie/tree.db', timeout=60)


def main(tests, functions, build):
    need_programs('dpkg', 'corosync', 'ip', 'nsenter', 'losetup', 'mkfs.ext4')
    if not os.path.exists('/dev/fuse'):
        raise Skip('needs /dev/fuse')
    work = Path(tempfile.mkdtemp(prefix='coterie-test.'))
    run('mount', '-t', 'tmpfs', '-o', 'mode=755', 'coterie-test', work)
    cluster = Cluster(work / 'cluster', '/usr/bin')
    try:
        if not all(tests.run(function, cluster, build) for function in functions) and cluster.is_up:
            print(cluster.logs())
    finally:
        cluster.down()
        run('umount', '-l', work, check=False)
        work.rmdir()
