"""A host with the programs of a build directory and the units, which can boot again and again."""
import contextlib
import os
import re
import shutil
import signal
import tempfile
from pathlib import Path

import roots
from units import COROSYNC_CONF, Machine, Skip, strip_services, wait

SOURCE = Path(__file__).resolve().parents[2]
UNITS = 'etc/systemd/system/'
TREE = '/etc/cluster.d'
CLUSTERED = 'db = /var/lib/coterie/tree.db\nmountpoint = %s\n' % TREE
STANDALONE = CLUSTERED + 'standalone = yes\n'
PROGRAMS = {'coteried': 'usr/sbin', 'mount.coterie': 'usr/sbin', 'coterie': 'usr/bin',
            'coterie-adapter': 'usr/bin', 'coterie-generator': 'lib/systemd/system-generators'}


class Host:
    def __init__(self, root, build):
        self.root, self.build = root, build
        strip_services(root)
        for name, directory in PROGRAMS.items():
            shutil.copy(build / 'bin' / name, root / directory)
        shutil.copytree(SOURCE / 'systemd', root / 'lib/systemd/system', dirs_exist_ok=True)
        shutil.copy(SOURCE / 'systemd/coterie.tmpfiles', root / 'usr/lib/tmpfiles.d/coterie.conf')
        shutil.copytree(SOURCE / 'docs/services.d', root / 'usr/share/doc/coterie/examples',
                        dirs_exist_ok=True)
        self.mkdir(TREE, '/var/lib/coterie')
        self.write('etc/fstab', '')
        self.write('etc/coterie/coterie.conf', STANDALONE)
        unit = (build / 'systemd/coterie.service').read_text()
        built_for = re.search(r'--config /(\S+)/coterie.conf', unit).group(1)
        if built_for != 'etc/coterie':
            self.mkdir('/' + os.path.dirname(built_for))
            shutil.rmtree(root / built_for, ignore_errors=True)
            (root / built_for).symlink_to('/etc/coterie')
        self.systemctl('enable', 'coterie')
        self.systemctl('add-wants', 'sysinit.target', 'coterie-service-recover.service')

    def mkdir(self, *paths):
        for path in paths:
            (self.root / path[1:]).mkdir(parents=True, exist_ok=True)

    def write(self, path, text):
        (self.root / path).parent.mkdir(parents=True, exist_ok=True)
        (self.root / path).write_text(text)

    def systemctl(self, *argv):
        roots.run('systemctl', '--root', self.root, *argv)

    def service(self, name, service, unit=''):
        self.write(UNITS + name + '.service',
                   '[Unit]\n%s\n[Service]\nType=oneshot\nRemainAfterExit=yes\n%s\n'
                   '[Install]\nWantedBy=multi-user.target\n' % (unit, service))
        self.systemctl('enable', name)

    def reader(self, name, path, unit=''):
        """A service that notes the type of the filesystem at the path; see seen()."""
        self.service(name, 'StandardOutput=file:/run/%s.seen\nExecStart=stat -f -c %%%%T "%s"'
                     % (name, path), unit)

    def delay(self, service, seconds):
        self.write(UNITS + service + '.service.d/delay.conf',
                   '[Service]\nExecStartPre=/bin/sleep %g\n' % seconds)

    def found_cluster(self):
        self.write('etc/coterie/coterie.conf', CLUSTERED)
        self.set_quorum(True)
        roots.run('chroot', self.root, 'coterie', 'cluster', 'init', '--db',
                  '/var/lib/coterie/tree.db')
        self.systemctl('enable', 'corosync')

    def set_quorum(self, quorate):
        """For the next start of corosync. The two other nodes never come."""
        absent = ''.join('    node {\n        nodeid: %d\n        name: absent%d\n'
                         '        ring0_addr: 127.0.0.%d\n    }\n' % (n, n, n) for n in (2, 3))
        self.write('etc/corosync/corosync.conf',
                   COROSYNC_CONF if quorate else COROSYNC_CONF[:-2] + absent + '}\n')

    @contextlib.contextmanager
    def booted(self, seconds=60):
        try:
            m = Machine(self.root, seconds)
        except Skip as e:
            if 'does not come up' in str(e):  # a boot that hangs is what these tests look for
                raise AssertionError(str(e)) from None
            raise
        try:
            cycles = m.sh('journalctl -b | grep -i "ordering cycle" || true')
            assert not cycles, cycles
            yield m
            power_off(m)
        except Exception:
            print(m.inside('journalctl', '--no-pager', '-n', '60', check=False).stdout)
            raise
        finally:
            m.end()


def power_off(*machines):
    for m in machines:
        if m.unshare.poll() is None:
            os.kill(m.pid, signal.SIGRTMIN + 4)
    for m in machines:
        wait(lambda: m.unshare.poll() is not None, 60, m.console)


def seen(m, reader):
    path = m.path('/run/%s.seen' % reader)
    return path.read_text().strip().replace('fuseblk', 'fuse') if path.exists() else None


def wait_writable(m):
    wait(lambda: m.show('coterie', 'StatusText').startswith('writable'), 30,
         lambda: m.show('coterie', 'StatusText'))


def run_tests(tests, functions, build):
    """Gives each test a new host."""
    roots.need_programs('systemctl', 'unshare', 'nsenter', 'pivot_root', 'ip')
    if not os.path.exists('/lib/systemd/systemd') or not os.path.exists('/dev/fuse'):
        raise Skip('needs systemd and /dev/fuse')
    for function in functions:
        work = Path(tempfile.mkdtemp(prefix='coterie-test.'))
        try:
            tests.run(function, Host(roots.make_root(work), build))
        finally:
            roots.run('umount', '-l', work, check=False)
            work.rmdir()
