"""Machines with systemd, sshd and corosync as Debian installs them, on one private network."""
import ctypes
import json
import os
import re
import shutil
from concurrent.futures import ThreadPoolExecutor

import roots
from hosts import SOURCE, UNITS, Host, power_off
from setup_cluster import CONF, DEBIAN, SETTINGS
from units import Machine, wait

FACTOR = float(os.environ.get('COTERIE_TIMEOUT_FACTOR', '1'))
NAMES = ('one', 'two', 'three', 'four', 'five')
CLONE_NEWNET = 0x40000000
LINK = '''[Unit]
DefaultDependencies=no
Before=sysinit.target
[Service]
Type=oneshot
ExecStart=sh -c 'until ip link set eth0 up 2>/dev/null; do sleep 0.05; done'
ExecStart=ip address add %s/24 dev eth0
[Install]
WantedBy=sysinit.target
'''


class WiredMachine(Machine):
    """Gets its interface while it boots."""

    def __init__(self, root, port):
        self.port = port
        super().__init__(root, 60 * FACTOR)

    def find_init(self):
        pid = super().find_init()
        if pid:
            # The same at every boot, or the neighbours would send to the old one for a minute.
            mac = '02:00:00:00:00:%02x' % (NAMES.index(self.port) + 1)
            roots.run('ip', 'link', 'add', self.port, 'type', 'veth', 'peer', 'name', 'eth0',
                      'address', mac, 'netns', pid)
            roots.run('ip', 'link', 'set', self.port, 'master', 'switch', 'up')
        return pid


class Node(Host):
    """A machine on which the packages have just been installed."""

    def __init__(self, network, name, address):
        self.name, self.address, self.machine = name, address, None
        self.place = network.work / name
        super().__init__(roots.make_root(self.place), network.build)
        self.systemctl('disable', 'coterie')
        self.write(SETTINGS[1:], (SOURCE / 'cmake/package/coterie.conf').read_text())
        self.write('etc/hostname', name + '\n')
        self.write(UNITS + 'link.service', LINK % address)
        self.write(CONF[1:], DEBIAN)
        (self.root / 'etc/corosync/authkey').unlink(missing_ok=True)
        self.write('etc/ssh/sshd_config',
                   'HostKey /root/.ssh/id_ed25519\nPasswordAuthentication no\nUsePAM yes\n'
                   'Subsystem sftp internal-sftp\n')
        shutil.rmtree(self.root / 'root/.ssh', ignore_errors=True)
        shutil.copytree(network.work / 'keys', self.root / 'root/.ssh')
        self.systemctl('enable', 'link', 'ssh', 'corosync')

    def boot(self):
        self.machine = WiredMachine(self.root, self.name)

    def cut_power(self):
        if self.machine:
            roots.run('ip', 'link', 'delete', self.name, check=False)  # it may have gone already
            self.machine.end()
        self.machine = None

    def shut_down(self):
        power_off(self.machine)
        self.cut_power()

    def plug(self, connected):
        roots.run('ip', 'link', 'set', self.name, *(['master', 'switch'] if connected
                                                    else ['nomaster']))

    def run(self, command, status=0):
        """Returns all that the command has printed."""
        done = self.machine.inside('bash', '-c', 'cd /root; set -e; exec 2>&1\n' + command,
                                   check=False, timeout=200 * FACTOR)
        assert status in (None, done.returncode), '%s: `%s`: exit %d\n%s' % (
            self.name, command, done.returncode, done.stdout + done.stderr)
        return done.stdout

    def file(self, path):
        return self.root / path[1:]

    def edit(self, path, pattern, replacement):
        """Returns the name of an edited copy."""
        text, count = re.subn(pattern, replacement, self.file(path).read_text())
        assert count, pattern
        self.write('root/edited', text)
        return '/root/edited'

    def status(self):
        done = self.machine.inside('coterie', 'status', '--json', check=False)
        return json.loads(done.stdout) if done.stdout.startswith('{') else {}

    def wait(self, condition, seconds=60):
        """For a condition on the daemon's status."""
        def holds():
            status = self.status()
            return status and condition(status)
        wait(holds, seconds * FACTOR, lambda: self.name + ': ' + self.run('coterie status', None),
             pause=0.3)

    def wait_writable(self, members=None):
        self.wait(lambda s: s['primary'] and s['writable'] and members in (
            None, sum(member['synced'] for member in s['members'])), 90)


def on_all(function, nodes):
    with ThreadPoolExecutor() as pool:
        list(pool.map(function, nodes))


class Network:
    """Moves this process into a network namespace of its own, which has the switch."""

    def __init__(self, work, build):
        self.work, self.build, self.nodes = work, build, {}
        if ctypes.CDLL(None).unshare(CLONE_NEWNET) != 0:
            raise roots.Skip('needs a network namespace')
        roots.run('ip', 'link', 'add', 'switch', 'up', 'type', 'bridge')
        keys = work / 'keys'
        keys.mkdir(mode=0o700)
        roots.run('ssh-keygen', '-t', 'ed25519', '-N', '', '-f', keys / 'id_ed25519')
        public = (keys / 'id_ed25519.pub').read_text()
        (keys / 'authorized_keys').write_text(public)
        (keys / 'known_hosts').write_text(f'10.79.0.*,*.example.org,{",".join(NAMES)} {public}')

    def install(self, *names, first_address=1):
        """Boots new machines. Those that had their names are lost."""
        self.lose(*names)
        for name in names:
            self.nodes[name] = Node(self, name, '10.79.0.%d' % (first_address + NAMES.index(name)))
        hosts = ''.join('%s %s.example.org\n' % (n.address, n.name) for n in self.nodes.values())
        for node in self.nodes.values():
            node.write('etc/hosts', '127.0.0.1 localhost\n' + hosts)
        new = [self.nodes[name] for name in names]
        on_all(Node.boot, new)
        return new

    def lose(self, *names):
        for name in names:
            node = self.nodes.pop(name, None)
            if node:
                node.cut_power()
                roots.run('umount', '-l', node.place)

    def clear(self):
        self.lose(*self.nodes)
