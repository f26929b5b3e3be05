"""Runs every command of docs/guide/services.md and direct.md, and the first recipe, under a real
systemd."""
import re
import time

from boots import login_methods
from hosts import CLUSTERED, SOURCE, TREE, run_tests, wait_writable
from roots import test
from units import wait

CERTIFICATE = ('cd /root; openssl req -x509 -newkey ed25519 -nodes -subj /CN=site -keyout key.pem '
               '-out fullchain.pem')
GET = r'printf "GET / HTTP/1.0\r\n\r\n" | openssl s_client -quiet -connect 127.0.0.1:443 || true'
CURL = 'curl -fsS --noproxy "*" http://127.0.0.1'
SITE = 'frontend site\n mode http\n bind :8080\n timeout client 5s\n http-request return status 200'


class Guide:
    def __init__(self):
        sections = [section for page in ('services.md', 'direct.md') for section in
                    (SOURCE / 'docs/guide' / page).read_text().split('\n## ')[1:]]
        recipes = (SOURCE / 'docs/guide/recipes.md').read_text()
        certificates = recipes.split('\n## Certificates\n')[1].split('\n## ')[0]
        self.left = {text.partition('\n')[0]: re.findall(r'```sh\n(.*?)```', text, re.S)
                     for text in sections}
        self.left['Certificates'] = re.findall(r'```sh\n(.*?)```', certificates, re.S)

    def follow(self, m, heading, blocks=None):
        chosen = self.left[heading][:blocks]
        del self.left[heading][:blocks]
        assert chosen, heading
        # The reader answers this command's question on a terminal.
        script = ''.join(chosen).replace('nginx.service.d --all', 'nginx.service.d --all --yes')
        return m.sh('set -o pipefail; cd /root\n' + script)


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
    m.sh(f'echo PasswordAuthentication no >{TREE}/sshd/keys.conf; coterie service wait sshd')
    del guide.left['Enable a site of Apache']  # package.examples runs it


def a_bad_change_of_a_direct_reader_is_reverted(m):
    path = f'{TREE}/haproxy/haproxy.cfg'
    m.sh(f'echo "{SITE}" | coterie put {path}; coterie service wait haproxy')
    said = m.sh(f'echo nonsense >>{path}; ! coterie service wait haproxy 2>&1')
    assert 'reverted to' in said and m.sh('cat ' + path) == SITE + '\n', said
    m.sh(CURL + ':8080/')


@test(programs=('curl', 'haproxy', 'nginx'))
def the_guides_own_definitions_survive_a_bad_change(host):
    guide = Guide()
    with host.booted() as m:
        wait_writable(m)
        m.sh('systemctl enable --now nginx haproxy')
        guide.follow(m, 'Other services and unit files')
        page = m.sh(CURL)
        m.sh(f'echo User=www-data >>{TREE}/nginx-unit/limits.conf\n'
             '! coterie service wait nginx-unit')
        assert (m.sh(CURL), m.show('nginx', 'LimitNOFILE')) == (page, '4000')
        m.sh(f'systemctl stop nginx; sed -i "/User/d; s/4000/5000/" {TREE}/nginx-unit/limits.conf')
        assert '1 on standby' in m.sh('coterie service wait nginx-unit')
        guide.follow(m, 'Read the tree directly')
        a_bad_change_of_a_direct_reader_is_reverted(m)


def survive_crashes(m):
    """A container with an open file outlasts a kill, an abort and a hang."""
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
      programs=('corosync', 'curl', 'haproxy', 'nginx', 'openssl', 'ssh', 'sshd'))
def the_guide_works(host):
    guide = Guide()
    host.found_cluster()
    with host.booted() as m:
        move_in(m, guide)
        a_bad_change_of_a_direct_reader_is_reverted(m)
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
