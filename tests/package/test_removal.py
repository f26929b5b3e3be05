"""Removing coterie-pmxcfs from a switched host leaves an export, and prints the way back.

The packages have the real maintainer scripts and the programs of the build directory."""
import re
import shutil

import roots
from hosts import SOURCE, run_tests
from pmxcfs import ALIAS, STAND_IN
from roots import test
from units import wait

main = run_tests

STATE = '/var/lib/pve-cluster'
DATABASE = STATE + '/config.db'
SCRIPTS = SOURCE / 'cmake/package/coterie-pmxcfs'
REMOVE = 'dpkg -r coterie-pmxcfs'
FORBID = "printf '#!/bin/sh\\nexit 101\\n' | install /dev/stdin /usr/sbin/policy-rc.d"


def pack(host, name, files, depends='dpkg'):
    host.write(f'root/{name}/DEBIAN/control', f'Package: {name}\nVersion: 1\nArchitecture: all\n'
               f'Maintainer: nobody\nDescription: a build directory\nDepends: {depends}\n')
    for file, directory in files.items():
        roots.run('install', '-Dt', host.root / 'root' / name / directory, file)
    roots.run('chmod', '-R', '755', host.root / 'root' / name)
    roots.run('dpkg-deb', '-Znone', '-b', host.root / 'root' / name)


def prepare(host):
    pack(host, 'coterie', {host.build / 'bin/coterie': 'usr/bin'})
    pack(host, 'coterie-pmxcfs', {
        **{script: 'DEBIAN' for script in SCRIPTS.glob('p*')},
        SCRIPTS / 'choose-pmxcfs': 'usr/lib/coterie-pmxcfs',
        SOURCE / 'systemd/coterie-pmxcfs.service': 'lib/systemd/system',
        host.build / 'bin/coteried-pmxcfs': 'usr/sbin'}, depends='coterie')
    host.systemctl('disable', 'coterie')
    host.systemctl('mask', 'corosync', 'rrdcached')
    host.write('lib/systemd/system/' + ALIAS, STAND_IN)
    (host.root / 'etc/corosync/corosync.conf').unlink(missing_ok=True)
    for gone in 'etc/apt', STATE[1:]:
        shutil.rmtree(host.root / gone, ignore_errors=True)
    host.mkdir(STATE, '/etc/apt/apt.conf.d', '/etc/apt/preferences.d')
    return host.booted()


def install(m):
    return m.sh('dpkg --force-unsafe-io -i /root/coterie.deb /root/coterie-pmxcfs.deb 2>&1')


def switch(m, secret='secret'):
    install(m)
    m.sh(f'''systemctl enable --now coterie-pmxcfs
             mkdir -p /etc/pve/priv; printf {secret} >/etc/pve/priv/key''')


def remove(m, command=REMOVE):
    said = m.sh(f'umask 0; {command} 2>&1', timeout=300)
    m.sh('test ! -e /usr/sbin/coteried-pmxcfs')
    return said


def key_in(m, database):
    return m.sh(f'''sqlite3 {database} "select data from tree where name = 'key'"''').strip()


def export_in(m, said):
    file, = re.findall(f'exported to ({STATE}/[^ ,]+)', said)
    assert m.sh('stat -c %a:%U ' + file) == '600:root\n'
    return file


def steps_in(said):
    return re.search(r'To go back to pmxcfs, run:\n((?:  .*\n)+)', said.replace('\r', '')).group(1)


def paste(m, said):
    """As in a terminal, where a failed command does not end the rest."""
    m.inside('bash', '-c', steps_in(said), check=False)


def follow_steps(m, said):
    m.sh(steps_in(said))
    assert m.show(ALIAS, 'Id') == ALIAS and m.show(ALIAS, 'ActiveState') == 'active'
    m.sh(f'ls {STATE}/coterie-*/config.db-oplog')
    before = m.sh(f'ls -iR {STATE}')
    paste(m, said)
    assert m.sh(f'ls -iR {STATE}') == before


@test(programs=('apt-get', 'sqlite3'))
def each_removal_leaves_its_own_export(host):
    with prepare(host) as m:
        m.sh(f'''echo mine >{STATE}/exported.db
                 printf '#!/bin/sh\\necho now\\n' | install /dev/stdin /usr/bin/date''')
        exports = {}
        for secret, command in enumerate((REMOVE, 'apt-get -y remove coterie',
                                          'apt-get -y purge coterie-pmxcfs',
                                          'dpkg --purge coterie coterie-pmxcfs')):
            switch(m, secret)
            said = remove(m, command)
            exports[export_in(m, said)] = str(secret)
        assert [key_in(m, file) for file in exports] == ['0', '1', '2', '3'], exports
        assert m.sh(f'cat {STATE}/exported.db') == 'mine\n'
        follow_steps(m, said)
        assert key_in(m, DATABASE) == '3'


@test(programs=('sqlite3',))
def the_daemon_may_be_stopped_killed_or_hung(host):
    host.write('etc/systemd/system/coterie-pmxcfs.service.d/test.conf',
               '[Service]\nRestart=no\nTimeoutStopSec=2\n')
    pid = '$(cat /run/pve-cluster.pid)'
    # systemd wakes a stopped process when it stops the unit, but not one that is traced.
    hang = f'''systemd-run -q python3 -c "import ctypes, time
ctypes.CDLL(None).ptrace(16, {pid}, 0, 0); time.sleep(600)"
               until grep -q 'tracing stop' /proc/{pid}/status; do sleep 0.1; done'''
    with prepare(host) as m:
        for secret, fault in enumerate(('systemctl disable --now coterie-pmxcfs',
                                        f'kill -9 {pid}', hang)):
            switch(m, secret)
            m.sh(fault)
            assert key_in(m, export_in(m, remove(m))) == str(secret), fault


@test(programs=('sqlite3',))
def a_daemon_that_may_not_be_stopped_is_exported_too(host):
    with prepare(host) as m:
        switch(m)
        m.sh(FORBID)
        said = remove(m)
        assert key_in(m, export_in(m, said)) == 'secret' and 'still running' in said, said
        install(m)
        m.sh('printf hung >/etc/pve/priv/key; kill -STOP $(cat /run/pve-cluster.pid)')
        said = remove(m)
        assert key_in(m, export_in(m, said)) == 'hung' and not m.sh('find /tmp -name config.db')
        m.sh('kill -9 $(cat /run/pve-cluster.pid) || true')


@test(programs=('sqlite3',))
def a_failed_export_does_not_fail_the_removal(host):
    with prepare(host) as m:
        m.sh(f'mount -t tmpfs -o size=128M tmpfs {STATE}')
        switch(m)
        m.sh(f'systemctl stop {ALIAS}; cp {DATABASE} /run/good.db; truncate -s 9000 {DATABASE}')
        assert 'NOT exported' in remove(m)
        install(m)
        m.sh(f'cp /run/good.db {DATABASE}; cat /dev/zero >{STATE}/filler || true')
        said = remove(m)
        assert 'NOT exported' in said and 'No space left' in said, said
        paste(m, said)
        assert m.show(ALIAS, 'ActiveState') == 'inactive'
        assert not m.sh(f'find {STATE} -name "*export*"; rm {STATE}/filler')
        follow_steps(m, said)
        assert key_in(m, DATABASE) == 'secret'


@test(programs=('sqlite3',))
def the_guide_leads_back_without_a_daemon(host):
    guide = (SOURCE / 'docs/guide/pmxcfs.md').read_text().split('## Go back')[1].split('\n## ')[0]
    option, = re.findall('add `(--from .*?)`', guide)
    steps = ''.join(re.findall(r'```sh\n(.*?) *```', guide, re.S))
    with prepare(host) as m:
        switch(m)
        m.sh('echo no_such_option = 1 >>/etc/coterie/pmxcfs.conf')
        assert m.systemctl('restart', ALIAS, check=False).returncode != 0
        wait(lambda: m.show(ALIAS, 'ActiveState') == 'failed', 60, 'systemd gives up')
        m.sh(re.sub('coterie export .*', r'\g<0> ' + option, steps))
        assert m.show(ALIAS, 'Id') == ALIAS and key_in(m, DATABASE) == 'secret'
        before = m.sh(f'ls -iR {STATE}')
        m.inside('bash', '-c', steps, check=False)
        assert m.show(ALIAS, 'Id') == ALIAS and m.sh(f'ls -iR {STATE}') == before


@test(programs=('sqlite3',))
def other_hosts_and_upgrades_get_no_export(host):
    def is_silent(said):
        assert not re.search('/etc/pve|config.db', said), said
        assert not m.sh(f'find {STATE} -name "exported-*"')

    with prepare(host) as m:
        install(m)
        is_silent(remove(m))
        switch(m)
        is_silent(install(m))
        m.sh(f'''coterie export pmxcfs /run/back.db; systemctl disable --now coterie-pmxcfs
                 cp /run/back.db {DATABASE}''')
        is_silent(remove(m))  # the profile's log is still there
        install(m)
        m.sh(f'rm -r {DATABASE}-*')
        is_silent(remove(m))
        install(m)
        m.systemctl('enable', 'coterie-pmxcfs')  # but it has never started
        assert 'systemctl enable --now pve-cluster' in remove(m)
        m.sh(f'cmp /run/back.db {DATABASE}')
