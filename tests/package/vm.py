"""A node of network.Network that runs its own kernel, in qemu's emulation."""
import contextlib
import json
import shlex
import shutil
import socket
import subprocess
from collections.abc import Iterator
from pathlib import Path

from network import FACTOR, NAMES, Network, Node
from roots import run
from units import wait

BOOT_SECONDS = 300 * FACTOR
# With random addresses, qemu translates every library anew for each process.
KERNEL_OPTIONS = ('root=/dev/vda ro console=ttyS0 net.ifnames=0 panic=-1 no_timer_check quiet '
                  'systemd.show_status=yes norandmaps mitigations=off cryptomgr.notests')
INTERFACES = 'auto lo eth0\niface lo inet loopback\niface eth0 inet static\n address %s/24\n'


class Guest:
    """One run of qemu. Commands go over ssh, so they share the cable with the cluster."""

    def __init__(self, node: 'VirtualNode') -> None:
        self.node, self.login = node, None
        place = node.place
        self.qemu = subprocess.Popen([
            'qemu-system-x86_64', '-accel', 'tcg', '-smp', '1', '-m', '1024', '-nodefaults',
            '-display', 'none', '-no-reboot', '-serial', f'file:{place}/console',
            '-qmp', f'unix:{place}/monitor,server=on,wait=off', '-device', 'virtio-rng-pci',
            '-kernel', node.image / 'vmlinuz', '-initrd', node.image / 'initrd.img',
            '-append', KERNEL_OPTIONS, '-drive', f'file={node.disk},format=raw,if=virtio',
            '-netdev', f'tap,id=net,ifname={node.name},script=no,downscript=no',
            '-device', 'virtio-net-pci,netdev=net,romfile='], stdin=subprocess.DEVNULL)
        self.ssh = ['ssh', '-F', '/dev/null', '-i', node.keys / 'id_ed25519', '-oBatchMode=yes',
                    f'-oUserKnownHostsFile={node.keys}/known_hosts', '-oConnectTimeout=30',
                    '-oKexAlgorithms=curve25519-sha256', '-S', place / 'login',
                    'root@' + node.address]

    def console(self) -> str:
        return (self.node.place / 'console').read_text(errors='replace')[-4000:]

    def is_logged_in(self) -> bool:
        """A login takes seconds, so all commands share one."""
        assert self.qemu.poll() is None, self.console()
        if not self.login or self.login.poll() is not None:
            self.login = subprocess.Popen([*self.ssh, '-qMN'], stdin=subprocess.DEVNULL)
        return (self.node.place / 'login').exists()

    def inside(self, *argv: str, **options) -> subprocess.CompletedProcess:
        return run(*self.ssh, shlex.join(argv), **options)

    def tell_monitor(self, command: str) -> None:
        with socket.socket(socket.AF_UNIX) as monitor:
            monitor.connect(str(self.node.place / 'monitor'))
            answers = map(json.loads, monitor.makefile())
            next(answers)  # the greeting
            for name in ('qmp_capabilities', command):
                monitor.sendall(json.dumps({'execute': name}).encode())
                answer = next(answer for answer in answers if 'event' not in answer)
                assert 'return' in answer, answer

    def end(self) -> None:
        for process in filter(None, (self.qemu, self.login)):
            process.kill()
            process.wait()
        (self.node.place / 'login').unlink(missing_ok=True)


class VirtualNode(Node):
    """Its files can be reached from outside only within mounted(). The packages are in /root."""

    def __init__(self, network: Network, name: str, image: Path, packages: list[Path]) -> None:
        self.name, self.address = name, f'10.79.0.{NAMES.index(name) + 1}'
        self.machine, self.image, self.keys = None, image, network.work / 'keys'
        self.place = network.work / name
        self.root, self.disk = self.place / 'root', self.place / 'disk'
        self.root.mkdir(parents=True)
        run('cp', '--sparse=always', image / 'disk', self.disk)
        with self.mounted():
            self.write('etc/hostname', name + '\n')
            self.write('etc/hosts', f'127.0.0.1 localhost\n127.0.1.1 {name}\n')
            self.write('etc/resolv.conf', '')
            self.write('etc/network/interfaces', INTERFACES % self.address)
            self.write('etc/ssh/sshd_config.d/key.conf', 'HostKey /root/.ssh/id_ed25519\n')
            shutil.copytree(self.keys, self.file('/root/.ssh'), dirs_exist_ok=True)
            for package in packages:
                shutil.copy(package, self.file('/root'))
        run('ip', 'tuntap', 'add', name, 'mode', 'tap')
        run('ip', 'link', 'set', name, 'master', 'switch', 'up')
        run('ip', 'address', 'add', '10.79.0.254/24', 'dev', 'switch')

    @contextlib.contextmanager
    def mounted(self) -> Iterator[None]:
        assert not self.machine
        run('mount', '-o', 'loop', self.disk, self.root)
        try:
            yield
        finally:
            run('umount', self.root)

    @contextlib.contextmanager
    def isolated(self) -> Iterator[None]:
        """It reaches this process, but no other node."""
        run('nft', f'''table bridge isolation {{ chain forward {{
                           type filter hook forward priority 0
                           iifname {self.name} drop; oifname {self.name} drop; }}; }}''')
        try:
            yield
        finally:
            run('nft', 'delete table bridge isolation')

    def boot(self) -> None:
        self.machine = Guest(self)
        wait(self.machine.is_logged_in, BOOT_SECONDS, self.machine.console, pause=1)
        self.run('systemctl is-system-running --wait || { systemctl --failed; exit 1; }')

    def cut_power(self) -> None:
        """The guest's page cache is lost. The disk keeps what it has received."""
        if self.machine:
            self.machine.end()
        self.machine = None

    def shut_down(self) -> None:
        self.run('systemctl start --no-block poweroff.target', None)  # may end the login first
        wait(lambda: self.machine.qemu.poll() is not None, BOOT_SECONDS, self.machine.console)
        self.cut_power()

    def take_snapshot(self) -> None:
        """Of the disk alone, without telling the running guest."""
        self.machine.tell_monitor('stop')
        run('cp', '--sparse=always', self.disk, self.place / 'snapshot')
        self.machine.tell_monitor('cont')

    def roll_back(self) -> None:
        self.cut_power()
        run('cp', '--sparse=always', self.place / 'snapshot', self.disk)
