"""After an update of a library, Debian's needrestart restarts the daemons and keeps their mounts.

It is downloaded and unpacked into each machine, because on this system apt would run it."""
import functools
import os
import re
import shutil
import tempfile
from pathlib import Path

import roots
import servers
from hosts import SOURCE, STANDALONE, TREE, UNITS, run_tests, wait_writable
from roots import test
from units import wait

CONFFILES = {'daemon': 'cmake/package/conffiles',
             'pmxcfs': 'cmake/package/coterie-pmxcfs/conffiles'}
UPDATE = '''library=$(realpath $(ldd /usr/sbin/coteried | awk '/libsqlite3/ { print $3 }'))
            cp -p $library $library.new; mv $library.new $library'''
PROFILE = 'coterie-pmxcfs.service'


def install(host):
    work = host.downloads
    for package in (work / 'packages').glob('*.deb'):
        roots.run('sh', '-c', 'dpkg-deb --fsys-tarfile "$0" | tar -xC "$1" '
                  '--keep-directory-symlink', package, host.root)
    for component in CONFFILES:
        hooks, = (work / component).glob('**/etc/needrestart')
        shutil.copytree(hooks, host.root / 'etc/needrestart', dirs_exist_ok=True)


def install_profile(host):
    install(host)
    shutil.copy(host.build / 'bin/coteried-pmxcfs', host.root / 'usr/sbin')
    (host.root / 'etc/corosync/corosync.conf').unlink(missing_ok=True)
    host.systemctl('disable', 'coterie')
    host.systemctl('mask', 'corosync', 'rrdcached')


def outdated(m):
    return set(re.findall(r'NEEDRESTART-SVC: ((?:coterie|pve).*)', m.sh('needrestart -b -l')))


def bind(m, tree):
    """Starts a service with a bind mount, and returns a command that reads through it."""
    name = 'box-' + os.path.basename(tree)
    m.sh(f'''mkdir {tree}/app; echo fine >{tree}/app/file
             systemd-run -q -u {name} -p Type=exec -p BindPaths={tree}/app:/mnt sleep infinity''')
    return f'nsenter -t {m.show(name, "MainPID")} -m cat /mnt/file'


def restarts_in_place(m, trees):
    readers = [bind(m, tree) for tree in trees.values()]
    m.sh(UPDATE)
    assert outdated(m) >= set(trees), outdated(m)
    said = m.sh('needrestart -l -r a 2>&1')
    assert [m.sh(reader) for reader in readers] == ['fine\n'] * len(trees), said
    assert not outdated(m), said
    for tree in trees.values():
        m.sh(f'echo later >{tree}/app/file')


@test
def the_hooks_are_conffiles(host):
    for component, listing in CONFFILES.items():
        hooks, = (host.downloads / component).glob('**/etc/needrestart')
        installed = {f'/etc/needrestart/{path.relative_to(hooks)}' for path in hooks.glob('*/*')}
        assert installed == set(re.findall('/etc/needrestart/.*', (SOURCE / listing).read_text()))


@test
def the_administrator_may_have_a_coterie_conf(host):
    """That is the natural name for a file that keeps needrestart away from the daemons."""
    assert not list(host.downloads.glob('**/etc/needrestart/conf.d/coterie.conf'))


@test
def the_daemon_and_its_instances_keep_their_mounts(host):
    install(host)
    trees = {'coterie.service': TREE}
    for name in 'one', 'two-2':
        trees[f'coterie@{name}.service'] = '/srv/' + name
        host.mkdir('/srv/' + name)
        host.write(f'etc/coterie/{name}.conf',
                   STANDALONE.replace('tree.db', name + '.db').replace(TREE, '/srv/' + name))
        host.systemctl('enable', 'coterie@' + name)
    (host.root / 'usr/bin/coterie').unlink()  # the daemon's package does not depend on it
    with host.booted() as m:
        restarts_in_place(m, trees)
        for herald in 'coterie-herald', 'coterie-herald@one':
            m.wait_active(herald)


@test(programs=('corosync',))
def a_member_with_a_runner_keeps_its_mount(host):
    install(host)
    host.found_cluster()
    host.write('etc/coterie/services.d/app.conf', f'path = {TREE}/app\nreload = true\n')
    host.systemctl('enable', 'coterie-service')
    with host.booted() as m:
        wait_writable(m)
        m.wait_active('coterie-service')
        runner = m.show('coterie-service', 'MainPID')
        restarts_in_place(m, {'coterie.service': TREE})
        assert m.show('coterie-service', 'MainPID') not in ('0', runner)
        assert m.show('coterie-service', 'NRestarts') == '0'


@test
def the_profile_keeps_its_mount(host):
    install_profile(host)
    host.systemctl('enable', PROFILE)
    with host.booted() as m:
        restarts_in_place(m, {PROFILE: '/etc/pve'})
        started = m.sh('grep starttime /etc/pve/.version')
        m.sh('exec 3</etc/pve/app/file; /etc/needrestart/restart.d/pve-cluster.service; cat <&3')
        assert m.sh('grep starttime /etc/pve/.version') != started


@test
def so_it_does_in_the_unit_of_pmxcfs(host):
    install_profile(host)
    host.write(UNITS + 'pve-cluster.service', '[Service]\nType=forking\n'
               'ExecStart=/usr/sbin/coteried-pmxcfs\nPIDFile=/run/pve-cluster.pid\n')
    with host.booted() as m:
        m.systemctl('start', 'pve-cluster')
        restarts_in_place(m, {'pve-cluster.service': '/etc/pve'})


@test
def a_failed_restart_keeps_the_mount(host):
    install(host)
    with host.booted() as m:
        reader = bind(m, TREE)
        m.sh(UPDATE + '; echo no_such_option = 1 >>/etc/coterie/coterie.conf')
        said = m.sh('needrestart -l -r a 2>&1')
        assert 'no_such_option' in said and 'coterie --run-dir /run/coterie restart' in said, said
        assert m.sh(reader) == 'fine\n' and 'coterie.service' in outdated(m)


@test
def other_programs_are_restarted_as_usual(host):
    """The hooks stay after a removal, and pve-cluster.service may be the real pmxcfs."""
    install(host)
    host.systemctl('disable', 'coterie')
    units = 'pve-cluster', 'coterie@other', 'unrelated'
    for unit in units:
        host.write(f'{UNITS}{unit}.service', '[Service]\nType=exec\nExecStart=sleep infinity\n'
                   'Environment=LD_PRELOAD=libsqlite3.so.0\n')
    with host.booted() as m:
        m.systemctl('start', *units)
        before = [m.show(unit, 'MainPID') for unit in units]
        wait(lambda: all('libsqlite3' in m.sh(f'cat /proc/{pid}/maps') for pid in before), 30,
             'the library is loaded')
        m.sh(UPDATE + '; rm /usr/sbin/coteried /usr/bin/coterie; needrestart -l -r a')
        after = [m.show(unit, 'MainPID') for unit in units]
        assert not set(after) & {'0', *before}, (before, after)


def main(tests, functions, build):
    def with_downloads(function):
        @functools.wraps(function)
        def run(host):
            host.downloads = Path(work)
            function(host)
        return run

    roots.need_programs('apt-get', 'cmake', 'dpkg-deb', 'perl')
    with tempfile.TemporaryDirectory(prefix='coterie-test.') as work:
        servers.download(Path(work, 'packages'), ('needrestart',))
        for component in CONFFILES:
            roots.run('cmake', '--install', build, '--component', component,
                      env={**os.environ, 'DESTDIR': f'{work}/{component}'})
        run_tests(tests, map(with_downloads, functions), build)
