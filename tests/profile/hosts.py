"""Hosts for the pmxcfs profile. Its paths and its socket are fixed, so each host has mount, network
and UTS namespaces of its own. All of them end with the test's PID namespace."""
import json
import os
import signal
import subprocess
import sys
from pathlib import Path

import daemon
import faults
from client import Remote
from daemon import process_state, wait_until
from machine import need_fuse, need_program

DATA = Path(__file__).resolve().parents[1] / 'data' / 'pmxcfs'
NAMES = ('alder', 'birch', 'cedar', 'elm', 'fir')
DATABASE = '/var/lib/pve-cluster/config.db'
WWW_DATA = 33
PATIENCE = 120 * float(os.environ.get('COTERIE_TIMEOUT_FACTOR', '1'))

PREPARE = '''
set -e
mount --make-rprivate /
for place in /run /dev/shm /var/lib; do mount -t tmpfs -o mode=755 tmpfs $place; done
chmod 1777 /dev/shm
cp -a /etc /run/etc
rm -rf /run/etc/corosync /run/etc/coterie /run/etc/pve
mount --bind /run/etc /etc
mkdir -p /etc/corosync /etc/coterie /var/lib/corosync /var/lib/pve-cluster /var/lib/rrdcached/db
hostname $1.example
printf '127.0.0.1 localhost\\n127.0.1.1 %s\\n%s %s\\n' $1 $2 $1 >/etc/hosts
echo 'multi on' >/etc/host.conf
ip link set lo up
echo ready
exec sleep infinity
'''

PMXCFS_MEMBER = '''
import ctypes, struct, time
cpg = ctypes.CDLL('libcpg.so.4')
handle, callbacks, name = ctypes.c_uint64(), (ctypes.c_void_p * 2)(), b'pve_dcdb_v1\\0'
while cpg.cpg_initialize(ctypes.byref(handle), callbacks) != 1:
    time.sleep(0.1)
while cpg.cpg_join(handle, struct.pack('I128s', len(name), name)) != 1:
    time.sleep(0.1)
time.sleep(3600)
'''


def hold(*command):
    """Starts a process that keeps namespaces alive, and returns its id once it says so."""
    process = subprocess.Popen(['unshare', *command], stdout=subprocess.PIPE, text=True)
    assert process.stdout.readline() == 'ready\n', 'no namespaces for %s' % (command[-2:],)
    return process.pid


def corosync_conf(version, count=3):
    nodes = ''.join('node {\nname: %s\nnodeid: %d\nring0_addr: 192.0.2.%d\n}\n' % (name, n, n)
                    for n, name in enumerate(NAMES[:count], 1))
    return ('logging {\nto_stderr: yes\nto_syslog: no\n}\nnodelist {\n%s}\n'
            'quorum {\nprovider: corosync_votequorum\n}\n'
            'system {\nallow_knet_handle_fallback: yes\nsched_rr: no\n}\n'
            'totem {\nversion: 2\ncluster_name: grove\nconfig_version: %d\n'
            'seqno_unchanged_const: %s\n}\n'
            % (nodes, version, os.environ.get('COTERIE_IDLE_ROTATIONS', '30')))


class Host:
    def __init__(self, directory, number=1):
        need_fuse()
        self.number, self.name = number, NAMES[number - 1]
        self.address = '192.0.2.%d' % number
        self.output = Path(directory) / (self.name + '.log')
        self.holder = hold('-m', '-n', '-u', 'sh', '-c', PREPARE, 'sh', self.name, self.address)
        self.prefix = ['nsenter', '-t', str(self.holder), '-m', '-n', '-u', '--']
        self.tree = self.path('/etc/pve')
        self.corosync = None
        self.node = faults.Node(self.name, str(daemon.BIN / 'coterie'), root=str(self.path('/')),
                                enter=tuple(self.prefix))
        faults.watch(lambda: [self.node])

    def path(self, path):
        return Path('/proc/%d/root%s' % (self.holder, path))

    def run(self, *argv, check=True):
        done = subprocess.run([*self.prefix, *map(str, argv)], stdin=subprocess.DEVNULL,
                              capture_output=True, text=True, timeout=PATIENCE)
        assert not check or done.returncode == 0, (self.name, argv, done.stdout + done.stderr)
        return done

    def spawn(self, *argv):
        with open(self.output, 'a') as output:
            return subprocess.Popen([*self.prefix, *map(str, argv)], stdin=subprocess.DEVNULL,
                                    stdout=output, stderr=output)

    def coterie(self, *argv, **kw):
        faults.before_command(self.node, argv)
        return self.run(daemon.BIN / 'coterie', *argv, **kw)

    def status(self):
        return json.loads(self.coterie('status', '--json').stdout)

    def sample(self):
        """The database that the exchanges were recorded with."""
        self.run('tar', '-xf', DATA / 'databases.tar.xz', '-C', '/run', 'config.db')
        return '/run/config.db'

    def import_sample(self):
        self.coterie('import', 'pmxcfs', self.sample(), '--db', DATABASE)

    def start(self, *flags, **kw):
        return self.run(daemon.BIN / 'coteried-pmxcfs', *flags, **kw)

    def pid(self):
        return int(self.path('/run/pve-cluster.pid').read_text())

    def stop(self, how=signal.SIGTERM, pid=None):
        pid = pid or self.pid()
        faults.before(self.node, orderly=how == signal.SIGTERM)
        os.kill(pid, how)
        wait_until(lambda: process_state(pid) is None, PATIENCE, 'the daemon ends')
        if how == signal.SIGTERM:
            faults.stopped(self.node)

    def start_corosync(self):
        need_program('corosync')
        self.corosync = self.spawn('corosync', '-f')

    def stop_corosync(self):
        faults.before(self.node)
        self.corosync.terminate()
        self.corosync.wait()

    def imitate_pmxcfs(self):
        """Starts a process that only joins pmxcfs's group."""
        return self.spawn(sys.executable, '-c', PMXCFS_MEMBER)

    def log(self):
        return self.path('/run/coterie/coteried.log').read_text()

    def client(self, uid=0, gid=0):
        return Remote(self.prefix, uid, gid)

    def is_quorate(self):
        return bool(os.lstat(self.tree / 'local').st_mode & 0o200)

    def wait_quorate(self, wanted=True):
        wait_until(lambda: self.is_quorate() == wanted, PATIENCE,
                   '%s is %squorate' % (self.name, '' if wanted else 'not '))

    def wait_for_id(self):
        """A cluster makes it by itself, a moment after most of its nodes are synced."""
        wait_until((self.tree / 'cluster-id').exists, PATIENCE, '%s has cluster-id' % self.name)

    def members(self):
        return json.loads((self.tree / '.members').read_text())

    def write(self, path, text):
        """As Proxmox VE does: under a temporary name first."""
        target = self.tree / path
        target.parent.mkdir(parents=True, exist_ok=True)
        temporary = target.with_name('%s.tmp.%d' % (target.name, os.getpid() * 10 + self.number))
        temporary.unlink(missing_ok=True)
        with temporary.open('x') as file:
            file.write(text)
        temporary.rename(target)


class Network:
    """Hosts on one switch, with the same key for corosync."""

    def __init__(self, directory, count=3):
        need_program('ip', 'corosync')
        self.switch = hold('-n', 'sh', '-c', 'ip link add br0 up type bridge && echo ready && '
                           'exec sleep infinity')
        self.hosts = [Host(directory, n) for n in range(1, count + 1)]
        key = os.urandom(256)
        for host in self.hosts:
            self.link('add', host.name, 'up', 'master', 'br0', 'type', 'veth', 'peer', 'name',
                      'eth0', 'netns', host.holder)
            host.run('sh', '-c', 'ip address add %s/24 dev eth0 && ip link set eth0 up'
                     % host.address)
            host.path('/etc/corosync/authkey').write_bytes(key)

    def link(self, *argv):
        subprocess.run(['nsenter', '-t', str(self.switch), '-n', 'ip', 'link', *map(str, argv)],
                       check=True)

    def isolate(self, host):
        faults.before()
        self.link('set', host.name, 'nomaster')

    def reconnect(self, host):
        faults.before()
        self.link('set', host.name, 'master', 'br0')

    def wait_complete(self):
        def complete(host):
            nodes = host.members().get('nodelist', {}).values()
            return (sum(node['online'] and 'ip' in node for node in nodes) == len(self.hosts)
                    and sum(m['synced'] for m in host.status()['members']) == len(self.hosts))
        for host in self.hosts:
            host.wait_quorate()
            wait_until(lambda: complete(host), PATIENCE, '%s sees all nodes' % host.name)
            host.wait_for_id()

    def start_from_sample(self):
        """As the manual switches a cluster: one node imports, and the others start empty."""
        first = self.hosts[0]
        first.import_sample()
        first.coterie('cluster', 'init', '--db', DATABASE)
        first.start()  # installs corosync.conf
        text = first.path('/etc/corosync/corosync.conf').read_text()
        for host in self.hosts[1:]:
            host.path('/etc/corosync/corosync.conf').write_text(text)
            host.start()
        for host in self.hosts:
            host.start_corosync()
        self.wait_complete()
        return self.hosts
