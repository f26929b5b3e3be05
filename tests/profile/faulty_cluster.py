"""A small cluster whose hosts have disks of their own, and can lose power and boot again.

It runs the profile, or the pmxcfs that COTERIE_PMXCFS names, through the same steps.
"""
import concurrent.futures
import contextlib
import dataclasses
import fcntl
import itertools
import os
import re
import signal
import sqlite3
import struct
import time
from pathlib import Path

import faults
from daemon import BIN, process_state, wait_until
from harness import eq
from hosts import DATABASE, PATIENCE, Network, corosync_conf, hold
from machine import MKFS, image_directory, need_loop, need_program, run, syncfs

PMXCFS = os.environ.get('COTERIE_PMXCFS')
# pmxcfs does not say when it has settled, so it gets a fixed time in which to write.
SETTLE_SECONDS = 12 if PMXCFS else PATIENCE
STATE = os.path.dirname(DATABASE)
EXT4_IOC_SHUTDOWN, WITHOUT_FLUSH = 0x8004587d, 2
DEVICE_ADDRESS = '192.0.2.254'
DEVICE = ('device {\nmodel: net\nvotes: 1\nnet {\nhost: %s\ntls: off\nalgorithm: ffsplit\n}\n}\n'
          % DEVICE_ADDRESS)

WRITES = 'writes'
WAITS = 'only reads, until forgetful_wait has passed'
READS = 'only reads'
NOTHING = 'nothing'

NEW_BOOT = '''
set -e
while umount -l /etc/pve 2>/dev/null; do :; done
rm -rf /run/coterie /run/pve-cluster* /run/corosync* /dev/shm/*
mkdir /run/corosync-qdevice
umount /proc/sys/kernel/random/boot_id 2>/dev/null || true
cat /proc/sys/kernel/random/uuid >/run/boot_id
mount --bind /run/boot_id /proc/sys/kernel/random/boot_id
'''

DEVICE_SERVER = '''
set -e
mount -t tmpfs tmpfs /run
mkdir /run/corosync-qnetd
ip address add $1/24 dev br0
echo ready
exec corosync-qnetd -f -s off -4 -l $1 >/dev/null 2>&1
'''


@dataclasses.dataclass(frozen=True)
class Layout:
    votes: tuple = ()  # of each node in corosync.conf; none: a single host without corosync
    quorum: str = ''  # further lines of that section
    voter: bool = False  # the last node runs only corosync

    def corosync_conf(self):
        text = corosync_conf(1, len(self.votes))
        for number, votes in enumerate(self.votes, 1):
            line = 'nodeid: %d\n' % number
            text = text.replace(line, '%squorum_votes: %d\n' % (line, votes))
        text = text.replace('quorum {\n', 'quorum {\n' + self.quorum)
        return text.replace('totem {\n', 'totem {\ntoken: 2000\ntoken_coefficient: 125\n')


class Disk:
    """The ext4 filesystem that holds a host's database."""

    def __init__(self, host):
        self.host = host
        self.image = Path(image_directory()) / ('%s.%d' % (host.name, os.getpid()))
        self.image.touch()
        os.truncate(self.image, 256 << 20)
        run(*MKFS['ext4'], self.image)
        self.mount()

    def mount(self):
        self.host.run('mount', '-o', 'loop,errors=remount-ro', self.image, STATE)

    def remount(self, option):
        self.host.run('mount', '-o', 'remount,' + option, STATE)

    def fail(self):
        """The kernel makes it read-only under open files, as after an error of the device."""
        faults.before(self.host.node)
        self.remount('abort')

    def lose_power(self):
        fd = os.open(self.host.path(STATE), os.O_RDONLY)
        fcntl.ioctl(fd, EXT4_IOC_SHUTDOWN, struct.pack('I', WITHOUT_FLUSH))
        os.close(fd)

    def recover(self):
        """Mounts it again, without what had not been flushed."""
        wait_until(lambda: self.host.run('umount', STATE, check=False).returncode == 0, PATIENCE,
                   'the disk of %s is released' % self.host.name)
        self.mount()


def processes_of(host):
    space = os.readlink('/proc/%d/ns/mnt' % host.holder)
    found = []
    for pid in map(int, filter(str.isdigit, os.listdir('/proc'))):
        with contextlib.suppress(OSError):  # it has ended
            if pid != host.holder and os.readlink('/proc/%d/ns/mnt' % pid) == space:
                found.append(pid)
    return found


def signal_all(hosts, how):
    pids = [pid for host in hosts for pid in processes_of(host)]
    for pid in pids:
        with contextlib.suppress(ProcessLookupError):
            os.kill(pid, how)
    return pids


class Cluster:
    def __init__(self, directory, layout, commands=None):
        """`commands` has, by node number, other commands that start the daemon."""
        need_loop()
        self.directory, self.layout, self.commands = Path(directory), layout, commands or {}
        self.network = network = Network(directory, len(layout.votes) or 1)
        self.nodes = network.hosts
        self.hosts = self.nodes[:-1] if layout.voter else self.nodes  # those with a daemon
        self.disks = {host: Disk(host) for host in self.hosts}
        self.powered, self.daemons, self.said_at_start = set(), {}, {}
        self.acknowledged, self.numbers = [], itertools.count()
        self.has_device = layout.quorum == DEVICE
        if self.has_device:
            need_program('corosync-qnetd', 'corosync-qdevice')
            hold('-m', 'nsenter', '-t', str(network.switch), '-n', 'sh', '-c', DEVICE_SERVER, 'sh',
                 DEVICE_ADDRESS)
        for node in self.nodes if layout.votes else ():
            node.path('/etc/corosync/corosync.conf').write_text(layout.corosync_conf())
        self.set_forgetful_wait('never')
        self.boot(*self.nodes)
        self.found()

    def found(self):
        first = self.hosts[0]
        if self.layout.votes and not PMXCFS:
            wait_until(lambda: first.coterie('cluster', 'init', 'grove',
                                             check=False).returncode == 0,
                       PATIENCE, 'the cluster is founded')
        first.wait_quorate()
        if not PMXCFS and len(self.commands) < len(self.hosts):  # others may not know the file
            first.wait_for_id()
        for host in self.hosts:
            first.write('nodes/%s/pve-ssl.pem' % host.name, 'certificate')
        first.write('user.cfg', 'users')
        self.converge()

    def set_forgetful_wait(self, value):
        """For daemons that start later."""
        for host in self.hosts:
            path = host.path('/etc/coterie/pmxcfs.conf')
            others = path.read_text().partition('\n')[2] if path.exists() else ''
            path.write_text('forgetful_wait = %s\n%s' % (value, others))

    # Programs and power

    def start(self, host, *flags):
        """A daemon that refuses to start is an outcome, not a failure."""
        command = self.commands.get(host.number, [PMXCFS or BIN / 'coteried-pmxcfs'])
        done = host.run(*command, *flags, check=False)
        self.said_at_start[host] = done.stderr
        if done.returncode == 0:
            self.daemons[host] = host.pid()

    def runs(self, host):
        return host in self.daemons and process_state(self.daemons[host]) is not None

    def stop(self, host):
        if not self.runs(host):
            return
        if PMXCFS:  # it does not end while a write hangs, and systemd would kill it
            os.kill(self.daemons[host], signal.SIGTERM)
            with contextlib.suppress(AssertionError):
                wait_until(lambda: not self.runs(host), SETTLE_SECONDS, 'pmxcfs ends')
                return
        host.stop(signal.SIGKILL if PMXCFS else signal.SIGTERM, self.daemons[host])

    def boot(self, *nodes):
        for node in nodes:
            node.run('sh', '-c', NEW_BOOT)
            if node in self.hosts:
                self.start(node)
            if self.layout.votes:
                node.start_corosync()
            self.powered.add(node)
        if self.has_device:
            # Corosync can die if a device registers while two rings merge.
            self.wait_for_ring('Nodes', len(self.powered))
            for node in nodes:
                node.spawn('corosync-qdevice', '-f')
        self.wait_for_votes()

    def shut_down(self, host):
        """In the order of the units."""
        host.run('corosync-cfgtool', '-H', '--force')
        host.corosync.wait(PATIENCE)
        self.stop(host)
        self.powered.remove(host)
        self.wait_for_votes()

    def cut_power(self, *nodes):
        faults.before(*(node.node for node in nodes))
        signal_all(nodes, signal.SIGSTOP)  # so that none sees another go
        disks = [self.disks[node] for node in nodes if node in self.disks]
        for disk in disks:
            disk.lose_power()
        pids = signal_all(nodes, signal.SIGKILL)
        wait_until(lambda: not any(map(process_state, pids)), PATIENCE, 'all programs end')
        for disk in disks:
            disk.recover()
        self.powered -= set(nodes)
        self.wait_for_votes()

    def flush(self):
        """Puts what is acknowledged on all disks. Without it, losing all of them may lose files."""
        for host in self.hosts:
            fd = os.open(host.tree / 'user.cfg', os.O_RDONLY)
            os.fsync(fd)
            os.close(fd)
            syncfs(host.path(STATE))

    def damage(self, host):
        """Zeroes the first page of the table of names, and returns the file as it was before."""
        sound = host.path(DATABASE).read_bytes()
        copy = self.directory / 'copy.db'
        copy.write_bytes(sound)
        with contextlib.closing(sqlite3.connect('file:%s?immutable=1' % copy, uri=True)) as db:
            size, = db.execute('pragma page_size').fetchone()
            page, = db.execute('select rootpage from sqlite_master where name = ?',
                               ['tree' if PMXCFS else 'entries']).fetchone()
        with open(host.path(DATABASE), 'r+b') as database:
            database.seek((page - 1) * size)
            database.write(bytes(size))
        return sound

    def restore(self, host, content):
        for path in host.path(STATE).glob('config.db*'):
            path.rename(path.with_name('damaged-' + path.name))
        host.path(DATABASE).write_bytes(content)
        syncfs(host.path(STATE))

    # What corosync and the daemons say

    def votes(self):
        return sum(self.layout.votes[node.number - 1] for node in self.powered) + self.has_device

    def wait_for_ring(self, label, wanted, nodes=None):
        for node in nodes or self.powered:
            wait_until(lambda: re.search(r'^%s: +%d\b' % (label, wanted),
                                         node.run('corosync-quorumtool', check=False).stdout, re.M),
                       PATIENCE, 'corosync on %s shows "%s: %d"' % (node.name, label, wanted))

    def wait_for_votes(self):
        if self.layout.votes:
            self.wait_for_ring('Total votes', self.votes())

    def can_read(self, host):
        try:
            return (host.tree / 'user.cfg').read_text() == 'users'
        except OSError:
            return False

    def write(self, host):
        """Makes a new file, and returns the error if that fails."""
        name = '%s-%d.cfg' % (host.name, next(self.numbers))
        # In a thread, because pmxcfs may never answer once its disk has failed.
        pool = concurrent.futures.ThreadPoolExecutor(1)
        attempt = pool.submit(host.write, name, name)
        pool.shutdown(wait=False)
        try:
            attempt.result(SETTLE_SECONDS)
        except (OSError, concurrent.futures.TimeoutError) as error:
            return error
        self.acknowledged.append(name)
        return None

    def can_write(self, host):
        # Without a mount, a write would go to the directory below it.
        return self.can_read(host) and not self.write(host) and host.is_quorate()

    def settled_refusal(self, host):
        """READS or WAITS if the profile has taken in the present ring, and stays read-only."""
        status = host.status()
        if status['writable']:
            return None
        if status['store']['failed'] or status['store']['damaged']:
            return READS
        cluster = status.get('cluster', {})
        if not cluster.get('connected'):
            return READS if 'read-only' in status['reason'] else None
        if cluster['votes'] != self.votes() or status['state'] not in ('minority', 'holding'):
            return None
        return WAITS if 'too many members' in status['reason'] else READS

    def look(self, host):
        """What the host can do now, or None while that is still changing."""
        if not self.runs(host):
            return NOTHING
        if self.can_write(host):
            return WRITES
        refusal = READS if PMXCFS else self.settled_refusal(host)
        if not refusal:
            return None
        if not self.can_read(host):
            return NOTHING
        return refusal if self.write(host) else None

    def outcome(self, host, expected):
        """Returns as soon as the host does as expected, or else what it does in the end."""
        if PMXCFS:  # the table must not influence what is measured
            expected = WRITES
        began = time.monotonic()
        while True:
            seen = self.look(host)
            waited = time.monotonic() - began
            if seen in (expected, WRITES) or not self.runs(host) or waited > SETTLE_SECONDS:
                return seen or 'does not settle'
            time.sleep(min(0.05 + waited / 10, 1))

    def converge(self):
        """All hosts write, are members of one cluster, and have every acknowledged file."""
        def files(host):
            return {path.name: path.read_text() for path in host.tree.glob('*-*.cfg')}

        def all_synced(host):
            return [m['synced'] for m in host.status()['members']] == [True] * len(self.hosts)

        for host in self.hosts:
            eq(self.outcome(host, WRITES), WRITES, '%s without a fault' % host.name)
        for host in self.hosts if self.layout.votes and not PMXCFS else ():
            eq(host.status()['mode'], 'cluster', host.name)
            wait_until(lambda: all_synced(host), PATIENCE, 'all are synced on ' + host.name)
        wait_until(lambda: all(files(host) == files(self.hosts[0]) for host in self.hosts[1:]),
                   PATIENCE, 'all hosts have the same files')
        for host in self.hosts:
            self.check_files(host)

    def check_files(self, host):
        def is_intact(path):
            return path.exists() and path.read_text() == path.name
        eq([name for name in self.acknowledged if not is_intact(host.tree / name)], [],
           'acknowledged files that %s lacks' % host.name)

    def logs(self):
        """The latest that each daemon has said."""
        lines = []
        for host in self.hosts:
            lines.append('--- %s' % host.name)
            if not self.runs(host):
                lines += self.said_at_start[host].splitlines()
            elif not PMXCFS:
                lines += host.coterie('status', check=False).stdout.splitlines()[:1]
                lines += host.log().splitlines()[-15:]
        return '\n'.join(lines)
