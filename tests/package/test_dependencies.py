"""tools/install-packages.sh starts and enables nothing, under a real systemd, apt and dpkg.

The only source of packages is a directory. Its stand-in for the package `check` pulls in a new
service and the upgrade of a service that the host has."""
import shutil

from hosts import SOURCE, run_tests
from roots import test
from units import wait

main = run_tests

INSTALL = '/root/tools/install-packages.sh'
UNIT = '[Service]\nExecStart=/bin/sleep infinity\n[Install]\nWantedBy=multi-user.target\n'
INIT_SCRIPT = '''#!/bin/sh
### BEGIN INIT INFO
# Provides: {0}
# Default-Start: 2 3 4 5
# Default-Stop: 0 1 6
### END INIT INFO
'''
# The calls by which Debian's packages enable and start a service.
POSTINST = '''#!/bin/sh -e
while [ -e /run/hold-{0} ]; do touch /run/held; sleep 0.1; done
if deb-systemd-helper --quiet was-enabled {0}.service; then
    deb-systemd-helper enable {0}.service
fi
update-rc.d {0} defaults
invoke-rc.d {0} restart
deb-systemd-invoke restart {0}.service
'''


def add_package(host, name, version, depends=''):
    top = f'root/source/{name}_{version}/'
    host.write(top + 'DEBIAN/control', f'Package: {name}\nVersion: {version}\nArchitecture: all\n'
               f'Maintainer: nobody\nDescription: a service\nDepends: dpkg{depends}\n')
    host.write(top + f'lib/systemd/system/{name}.service', UNIT)
    for path, text in (f'etc/init.d/{name}', INIT_SCRIPT), ('DEBIAN/postinst', POSTINST):
        host.write(top + path, text.format(name))
        (host.root / top / path).chmod(0o755)


def prepare(host):
    shutil.copytree(SOURCE / 'tools', host.root / 'root/tools', dirs_exist_ok=True)
    shutil.rmtree(host.root / 'etc/apt')
    host.write('etc/apt/sources.list', 'deb [trusted=yes] file:/root/source ./\n')
    add_package(host, 'check', 99, ', added, present (>= 2)')
    for name, version in ('added', 1), ('present', 1), ('present', 2):
        add_package(host, name, version)


def begin(m):
    """Returns the pid of the service that the host has."""
    m.sh('cd /root/source; for d in *; do dpkg-deb -b $d; done; dpkg-scanpackages . >Packages; '
         'dpkg --purge --force-depends --no-triggers check; dpkg -i present_1.deb')
    assert state(m, 'present') == ('active', 'enabled', 'S')
    return m.show('present', 'MainPID')


def state(m, name):
    """Whether it runs, and whether systemd and SysV init would start it."""
    link, = m.path('/etc/rc2.d').glob('???' + name)
    enabled = m.systemctl('is-enabled', name, check=False).stdout.strip()
    return m.show(name, 'ActiveState'), enabled, link.name[0]


def check_outcome(m, pid):
    assert not m.sh('dpkg --audit')
    for name in 'check', 'added':
        assert state(m, name) == ('inactive', 'disabled', 'K'), (name, state(m, name))
    assert state(m, 'present') == ('active', 'enabled', 'S'), state(m, 'present')
    assert m.show('present', 'MainPID') != pid, 'its upgrade did not restart it'


def start_and_hold(m):
    m.sh(f'touch /run/hold-added; systemd-run --unit installer -p KillSignal=SIGKILL {INSTALL}')
    wait(m.path('/run/held').exists, 120, lambda: m.sh('journalctl -u installer'))


@test
def new_services_stay_off_despite_an_interrupt_and_an_upgrade(host):
    prepare(host)
    with host.booted() as m:
        pid = begin(m)
        start_and_hold(m)
        m.sh('kill -INT -- -%s; rm /run/hold-added' % m.show('installer', 'MainPID'))
        wait(lambda: m.show('installer', 'MainPID') == '0', 120, lambda: 'the installer ends')
        check_outcome(m, pid)
        m.sh('dpkg -i /root/source/added_1.deb')
        check_outcome(m, pid)
        m.systemctl('enable', '--now', 'added')
        assert state(m, 'added') == ('active', 'enabled', 'S'), state(m, 'added')


@test
def a_killed_installation_is_finished_by_the_next(host):
    prepare(host)
    with host.booted() as m:
        pid = begin(m)
        start_and_hold(m)
        m.systemctl('stop', 'installer')
        m.sh('rm /run/hold-added; ' + INSTALL)
        check_outcome(m, pid)
