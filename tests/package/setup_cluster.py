"""`coterie cluster create` and `add` on three machines with real systemd and sshd, in namespaces.

Each machine is an overlay of this system's root on which Debian's corosync runs as it comes. The
ssh server is unpacked only there, so that none starts on this system."""
import json
import os
import re
import tempfile
from pathlib import Path

from roots import Skip, group_options, make_root, need_programs, run, test
from units import CLUSTER, Machine, strip_services, wait

group_options(__name__, tier='nightly', steps=True)

NAMES = ('one', 'two', 'three')
CONF = '/etc/corosync/corosync.conf'
SETTINGS = '/etc/coterie/coterie.conf'
DEBIAN = '''totem {
\tversion: 2
\tcluster_name: debian
\tcrypto_cipher: none
\tcrypto_hash: none
}
system {
\tallow_knet_handle_fallback: yes
}
quorum {
\tprovider: corosync_votequorum
}
nodelist {
\tnode {
\t\tname: node1
\t\tnodeid: 1
\t\tring0_addr: 127.0.0.1
\t}
}
'''
DROP_IN = '/run/systemd/system/corosync.service.d'
BREAK_COROSYNC = ('mkdir {0}; printf "[Service]\\nExecStartPre=false\\n" >{0}/x.conf; '
                  'systemctl daemon-reload').format(DROP_IN)
MEND_COROSYNC = 'rm -r %s; systemctl daemon-reload' % DROP_IN
WRITER = '''while [ ! -e /run/enough ]; do
    date +%%N >%s/busy 2>>/run/errors || echo failed >>/run/errors; sleep 0.02
done; touch /run/ended''' % CLUSTER


def address(name):
    return '10.79.0.%d' % (NAMES.index(name) + 1)


def prepare(root, build, work):
    strip_services(root)
    run('cmake', '--install', build, env={**os.environ, 'DESTDIR': str(root)})
    for settings in root.glob('usr/local/etc/coterie/coterie.conf'):  # as the package has it
        (root / 'etc/coterie').mkdir()
        (root / SETTINGS[1:]).symlink_to('/' + str(settings.relative_to(root)))
    for package in work.glob('*.deb'):
        run('sh', '-c', 'dpkg-deb --fsys-tarfile "$1" | tar -x --keep-directory-symlink -C "$2"',
            '-', package, root)
    (root / CONF[1:]).write_text(DEBIAN)
    (root / 'etc/corosync/authkey').unlink(missing_ok=True)
    (root / 'etc/ssh/sshd_config').write_text(
        'HostKey /root/.ssh/id_ed25519\nPasswordAuthentication no\nUsePAM yes\n')
    run('rm', '-rf', root / 'root/.ssh')
    run('cp', '-a', work / 'keys', root / 'root/.ssh')
    run('chroot', root, 'sh', '-c', 'id sshd || useradd --system sshd')


def boot(name, build, work, machines):
    root = make_root(work / name)
    prepare(root, build, work)
    m = Machine(root)
    machines.append(m)
    first = machines[0]
    m.sh('hostname %s.example; mkdir -p /run/sshd' % name)
    if m is first:
        m.sh('ip link add eth0 type bridge')
    else:
        run('nsenter', '-t', first.pid, '-n', 'sh', '-c',
            'ip link add %s type veth peer name eth0 netns %d && ip link set %s master eth0 up'
            % (name, m.pid, name))
    m.sh('ip address add %s/24 dev eth0; ip link set eth0 up' % address(name))
    m.systemctl('start', 'corosync', 'ssh')


def cluster(m, *words, check=True):
    return m.inside('coterie', 'cluster', *words, check=check, timeout=400)


def refused(m, words, *wanted, status=1):
    done = cluster(m, *words, check=False)
    assert done.returncode == status and all(w in done.stderr for w in wanted), done


def snapshot(m):
    return m.sh('cat /etc/corosync/corosync.conf* /etc/coterie/*.conf; ls /etc/corosync; '
                'systemctl show -p MainPID -p UnitFileState corosync coterie')


def status(m):
    return json.loads(m.inside('coterie', 'status', '--json').stdout)


@test
def doctor_finds_debians_example(one, two, three):
    refused(two, ['add', address('three')], 'cluster create')
    two.sh('mkdir -p %s; systemctl start coterie' % CLUSTER)
    assert "Debian's example" in cluster(two, 'init').stderr
    done = two.inside('coterie', 'doctor', check=False)
    assert done.returncode == 1 and "Debian's example" in done.stdout, done.stdout
    refused(two, ['add', address('three')], 'cluster create')


@test
def create_checks_first(one, two, three):
    one.sh('mkdir -p {0}; echo "standalone = yes" >>{1}; systemctl start coterie; '
           'echo mine >{0}/kept'.format(CLUSTER, SETTINGS))
    before = snapshot(one)
    refused(one, ['create', 'example', '--address', '127.0.0.1'], address('one'))
    one.sh('ip address add 10.80.0.1/24 dev eth0')
    refused(one, ['create', 'example'], '--address', '10.80.0.1')
    one.sh('ip address del 10.80.0.1/24 dev eth0')
    assert 'ring0_addr: ' + address('one') in cluster(one, 'create', 'example', '--dry-run').stdout
    assert snapshot(one) == before


@test
def create_goes_on_after_a_failure(one, two, three):
    one.sh(BREAK_COROSYNC)
    refused(one, ['create', 'example'], 'run this again')
    one.sh(MEND_COROSYNC)
    cluster(one, 'create', 'example')
    assert '1 of 1 vote, 1 needed' in one.sh('coterie status')
    assert one.sh('cd %s; echo x >new; cat kept' % CLUSTER) == 'mine\n'
    assert one.path(CONF + '.old').read_text() == DEBIAN
    assert one.sh('stat -c %a /etc/corosync/authkey; systemctl is-enabled corosync coterie') == \
        '400\nenabled\nenabled\n'
    before = snapshot(one)
    assert 'nothing was changed' in cluster(one, 'create', 'example').stdout
    refused(one, ['create', 'another'], 'already describes the cluster "example"')
    assert snapshot(one) == before


@test
def add_checks_first(one, two, three):
    before = [snapshot(m) for m in (one, two)]
    two.sh('echo precious >%s/data' % CLUSTER)
    refused(one, ['add', address('two')], 'holds files')
    two.sh('rm %s/data' % CLUSTER)
    three.path(CONF).write_text(DEBIAN.replace('debian', 'production'))
    refused(one, ['add', address('three')], 'another cluster, "production"')
    three.path(CONF).write_text(DEBIAN)
    refused(one, ['add', address('two'), '--ssh', 'ssh -p 2222'], 'ssh failed')
    refused(one, ['add', address('two'), '--name', 'one'], 'named one already')
    two.sh('hostname one.example')  # a clone: corosync would run there as node 1
    refused(one, ['add', address('two')], 'hostnamectl')
    refused(one, ['add', address('two'), '--name', 'two'], 'would start as node 1', 'hostnamectl')
    two.sh('hostname two.example')
    refused(one, ['add', ''], 'an argument is empty', status=2)
    assert 'name: two' in cluster(one, 'add', address('two'), '--dry-run').stdout
    assert [snapshot(m) for m in (one, two)] == before


@test
def add_never_ends_the_quorum(one, two, three):
    """A writer on the first node sees no error, also while the second cannot start."""
    one.inside('systemd-run', 'sh', '-c', WRITER.replace('%', '%%'))
    two.sh(BREAK_COROSYNC)
    refused(one, ['add', address('two')], 'systemctl restart corosync')
    assert status(one)['writable'] and status(one)['offline'] == [
        {'node': 2, 'name': 'two', 'votes': 0, 'witness': 'none', 'vote_counts': False,
         'has_directory': False}]
    two.sh(MEND_COROSYNC)
    two.sh('ip rule add ipproto udp blackhole')  # a firewall
    refused(one, ['add', address('two')], 'cannot reach the other nodes', 'UDP port 5405')
    assert 'cluster init' not in status(two)['reason']
    two.sh('ip rule del ipproto udp blackhole')
    assert 'add a third' in cluster(one, 'add', address('two')).stdout
    assert 'has 3 nodes' in cluster(two, 'add', 'root@' + address('three')).stdout
    one.sh('touch /run/enough')
    wait(one.path('/run/ended').exists, 60, 'the writer ends')
    assert one.path('/run/errors').read_text() == ''


@test
def the_cluster_is_whole(one, two, three):
    for m in (one, two, three):
        assert m.sh('cd %s; hostname >>log; cat kept' % CLUSTER) == 'mine\n'
        assert m.path(CONF).read_text() == one.path(CONF).read_text()
        assert m.sh('systemctl is-enabled corosync coterie') == 'enabled\nenabled\n'
        assert [status(m)['cluster'][key] for key in ('votes', 'votes_expected')] == [3, 3]
        m.inside('coterie', 'doctor')
    assert two.sh('cd /var/lib/coterie/tree.db.before-join.*; ls tree.db tree.db-note')
    before = snapshot(three)
    assert 'nothing was changed' in cluster(one, 'add', address('three')).stdout
    assert snapshot(three) == before
    one.systemctl('stop', 'coterie', 'corosync')
    three.sh('for i in $(seq 60); do echo x >%s/new && exit; sleep 1; done; false' % CLUSTER)


@test
def a_broken_file_fails_the_reload(one, two, three):
    three.sh('echo "sync_level = loud" >>' + SETTINGS)
    assert three.systemctl('reload', 'coterie', check=False).returncode != 0
    assert three.show('coterie', 'ActiveState') == 'active'
    assert re.search('fault +configuration', three.inside('coterie', 'doctor', check=False).stdout)


def main(tests, functions, build):
    need_programs('apt-get', 'systemctl', 'nsenter', 'pivot_root', 'corosync', 'ip', 'ssh')
    if not os.path.exists('/lib/systemd/systemd') or not os.path.exists('/dev/fuse'):
        raise Skip('needs systemd and /dev/fuse')
    work = Path(tempfile.mkdtemp(prefix='coterie-test.'))
    run('mount', '-t', 'tmpfs', '-o', 'mode=755', 'coterie-test', work)
    machines = []
    try:
        run('apt-get', '-o', 'APT::Sandbox::User=root', 'download', 'openssh-server', 'libwrap0',
            cwd=work)
        (work / 'keys').mkdir(mode=0o700)
        run('ssh-keygen', '-t', 'ed25519', '-N', '', '-f', work / 'keys/id_ed25519')
        public = (work / 'keys/id_ed25519.pub').read_text()
        (work / 'keys/authorized_keys').write_text(public)
        (work / 'keys/known_hosts').write_text('10.79.0.* ' + public)
        for name in NAMES:
            boot(name, build, work, machines)
        if not all(tests.run(function, *machines) for function in functions):
            for m in machines:
                print(m.inside('journalctl', '--no-pager', '-n', '40', check=False).stdout)
    finally:
        for m in machines:
            m.end()
        run('umount', '-l', work, check=False)
        work.rmdir()
