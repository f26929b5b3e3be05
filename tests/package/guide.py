"""Runs every command of docs/guide/services.md and direct.md, under a real systemd."""
import re
import time

from boots import login_methods
from hosts import CLUSTERED, SOURCE, TREE, run_tests, wait_writable
from roots import test
from units import wait

CERTIFICATE = ('cd /root; openssl req -x509 -newkey ed25519 -nodes -subj /CN=site -keyout key.pem '
               '-out fullchain.pem')
GET = r'printf "GET / HTTP/1.0\r\n\r\n" | openssl s_client -quiet -connect 127.0.0.1:443 || true'
SITE = 'frontend site\n mode http\n bind :8080\n timeout client 5s\n http-request return status 200'


class Guide:
    def __init__(self):
        sections = [section for page in ('services.md', 'direct.md') for section in
                    (SOURCE / 'docs/guide' / page).read_text().split('\n## ')[1:]]
        self.left = {text.partition('\n')[0]: re.findall(r'```sh\n(.*?)```', text, re.S)
                     for text in sections}

    def follow(self, m, heading, blocks=None):
        chosen = self.left[heading][:blocks]
        del self.left[heading][:blocks]
        assert chosen, heading
        return m.sh('set -o pipefail; cd /root\n' + ''.join(chosen))


def check_site(m):
    wait(lambda: re.search(r'X-Node: one\s+hello', m.sh(GET)), 30, lambda: m.sh(GET))


def move_in(m, guide):
    wait_writable(m)
    m.sh('ssh-keygen -A; systemctl enable --now ssh nginx haproxy; ' + CERTIFICATE)
    renewal = re.search(r'.*fullchain.*', guide.left['Certificates'][0]).group()
    for heading in ('Adopt a service', 'Reload one node at a time', 'Files that differ by node',
                    'Certificates', 'Other services and unit files', 'Read the tree directly'):
        guide.follow(m, heading)
    check_site(m)
    assert m.sh('stat -c %a /etc/nginx/site.pem') == '600\n'
    m.sh(f'cd /root; cp {TREE}/nginx/site.pem .; rm fullchain.pem; ({renewal} --no-check) || true; '
         f'cmp site.pem {TREE}/nginx/site.pem')
    said = guide.follow(m, 'Containers')
    assert 'listen 443 ssl' in said and 'X-Node one' in said, said
    guide.follow(m, 'Keep a way in')


# Per example: commands that set its service up, a file, a good text and a bad one.
EXAMPLES = {
    'nginx': ('', 'nginx/conf.d/new.conf', 'tcp_nodelay on;', 'nonsense;'),
    'haproxy': ('', 'haproxy/haproxy.cfg', SITE + '\n maxconn 10', SITE + '\n nonsense'),
    'sshd': ('', 'sshd/new.conf', 'MaxAuthTries 5', 'Nonsense yes'),
    'sudoers': (f'mkdir {TREE}/sudoers.d; echo "@includedir {TREE}/sudoers.d" >>/etc/sudoers',
                'sudoers.d/new', 'nobody ALL=/bin/true', 'nobody nonsense')}


def the_examples_work(m):
    for name, (setup, _, _, _) in EXAMPLES.items():
        m.sh(f'cp -n /usr/share/doc/coterie/examples/{name}.conf /etc/coterie/services.d; {setup}')
    m.systemctl('restart', 'coterie-service')
    for name, (_, path, good, bad) in EXAMPLES.items():
        put = f'coterie put {TREE}/{path} --mode 0440'
        m.sh(f'echo "{good}" | {put}; coterie service wait {name}')
        assert 'check of the service' in m.sh(f'! echo "{bad}" | {put} 2>&1')
        said = m.sh(f'echo "{bad}" | {put} --no-check; ! coterie service wait {name} 2>&1')
        assert 'reverted to' in said and m.sh(f'cat {TREE}/{path}') == good + '\n', said
    # Both pass the check. nginx has port 80, so sshd exits, and must be started again.
    for line in ('Port 2222', 'Port 80'):
        said = m.sh(f'echo "{line}" >{TREE}/sshd/port.conf; ! coterie service wait sshd 2>&1')
        assert login_methods(m) == '(publickey).', (said, login_methods(m))


def survive_crashes(m):
    """A container with an open file outlasts a kill, an abort and the watchdog."""
    site = '/mnt/conf.d/site.conf'
    m.sh('systemd-run --unit=container -p Type=exec -p BindReadOnlyPaths=%s/nginx:/mnt '
         'sh -c "exec sleep infinity <%s"' % (TREE, site))
    container = '/proc/' + m.show('container', 'MainPID')
    wait(lambda: m.sh('readlink %s/fd/0' % container) == site + '\n', 30, 'the file is open')
    for crashes, name in enumerate(('KILL', 'ABRT', 'STOP'), 1):
        time.sleep(2)  # three quick crashes would end the mount
        m.inside('kill', '-' + name, m.show('coterie', 'MainPID'))
        wait(lambda n=crashes: m.sh('journalctl -u coterie').count('took over the mount') == n, 60,
             lambda: m.sh('journalctl -u coterie -n 30'))
        for path in (container + '/fd/0', container + '/root' + site):
            assert 'listen 443 ssl' in m.sh('cat ' + path)
        m.systemctl('reload', 'nginx')
        check_site(m)
    m.systemctl('stop', 'container')
    time.sleep(2)


def lose_the_mount(m, guide):
    m.sh('echo nonsense >>/etc/coterie/coterie.conf; kill -9 ' + m.show('coterie', 'MainPID'))
    wait(lambda: 'not connected' in m.inside('ls', TREE, check=False).stderr, 60, 'a dead mount')
    assert login_methods(m) == '(publickey).', login_methods(m)
    check_site(m)
    said = guide.follow(m, 'When the mount is dead', 1)
    assert 'correct this first' in said, said
    m.path('/etc/coterie/coterie.conf').write_text(CLUSTERED)
    guide.follow(m, 'When the mount is dead')
    check_site(m)


@test(tier='nightly',
      programs=('corosync', 'curl', 'haproxy', 'nginx', 'openssl', 'ssh', 'sshd', 'visudo'))
def the_guide_works(host):
    guide = Guide()
    host.found_cluster()
    with host.booted() as m:
        move_in(m, guide)
        the_examples_work(m)
        survive_crashes(m)
        lose_the_mount(m, guide)
    host.set_quorum(False)
    with host.booted() as m:
        check_site(m)
        wait(lambda: 'no quorum' in m.sh('journalctl -b -u coterie-service'), 30, 'the runner')
        guide.follow(m, 'Without a quorum')
        check_site(m)
        assert 'Read-only file system' in m.inside('touch', TREE + '/new', check=False).stderr
    host.write('etc/coterie/coterie.conf', CLUSTERED + 'nonsense\n')
    with host.booted() as m:
        check_site(m)
        assert m.show('nginx', 'LimitNOFILE') == '4000'
        assert m.show('haproxy', 'ExecMainStartTimestampMonotonic') == '0'
        assert login_methods(m) == '(publickey).', login_methods(m)
    assert not any(guide.left.values()), guide.left


main = run_tests
