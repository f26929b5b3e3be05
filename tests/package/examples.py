"""Two machines with the real package of each example definition, and what to ask each service.

nginx and Apache both want port 80, so each runs on one machine and is on standby on the other."""
import dataclasses
import shutil
from pathlib import Path

import roots
import servers
from hosts import TREE, UNITS
from network import FACTOR, Network, Node, on_all
from units import wait

PACKAGES = (*servers.PACKAGES, 'apache2', 'openssh-server', 'sudo')
# A conffile of each package that has one in an adopted directory.
CONFFILES = {'nginx-common': '/etc/nginx/nginx.conf', 'apache2': '/etc/apache2/apache2.conf',
             'haproxy': '/etc/haproxy/haproxy.cfg', 'bind9': '/etc/bind/named.conf',
             'sudo': '/etc/sudoers.d/README'}
UPGRADED = '# from the new package'
BUSY = 99  # a port that is in use
CURL = 'curl -sS --noproxy "*" http://127.0.0.1'
GREETING = 'timeout 10 head -n 1 </dev/tcp/127.0.0.1/'


@dataclasses.dataclass
class Example:
    name: str
    file: str  # below the tree
    text: str  # follows the file's stock content, and makes the answer "release" and a number
    question: str
    refusal: tuple[str, str] | None  # a file, and lines that pass the check but not the reload
    runs_on: tuple[str, ...] = ('one', 'two')
    mode: str = '0644'
    stock: str = ''

    def content(self, number: int) -> str:
        return self.stock + self.text.replace('%d', str(number)) + '\n'

    def put(self, node: Node, text: str, options: str = '', status: int = 0) -> str:
        return node.run(f"coterie put {TREE}/{self.file} --mode {self.mode} {options} <<'END'\n"
                        f'{text}END', status)

    def wait(self, node: Node, status: int = 0) -> str:
        return node.run(f'coterie service wait {self.name}', status)

    def release(self, net: Network, number: int) -> None:
        self.put(net.nodes['one'], self.content(number))
        self.wait(net.nodes['one'])
        self.check_answers(net, number)

    def check_answers(self, net: Network, number: int) -> None:
        """Asks only once: when `wait` has returned, the service must have the files."""
        for name in self.runs_on:
            said = net.nodes[name].run(self.question)
            assert f'release{number}' in said, (self.name, name, said)


EXAMPLES = {example.name: example for example in (
    Example('sshd', 'sshd/site.conf', 'VersionAddendum release%d', GREETING + '22',
            ('sshd/site.conf', f'Port 22\nPort {BUSY}')),
    Example('sudoers', 'sudoers.d/site', 'nobody ALL=/bin/release%d', 'sudo -lU nobody', None,
            mode='0440'),
    Example('nginx', 'nginx/conf.d/site.conf', 'server { listen 81; return 200 release%d; }',
            CURL + ':81/', ('nginx/conf.d/site.conf', f'server {{ listen {BUSY}; }}'), ('one',)),
    Example('apache2', 'apache2/conf-enabled/site.conf', 'ErrorDocument 404 "has release%d"',
            CURL + '/missing', ('apache2/ports.conf', f'Listen {BUSY}'), ('two',)),
    Example('haproxy', 'haproxy/haproxy.cfg',
            'frontend site\n bind :82\n http-request return content-type text/plain '
            'string release%d', CURL + ':82/', ('haproxy/haproxy.cfg', f' bind :{BUSY}')),
    Example('postfix', 'postfix/main.cf', 'smtpd_banner = $myhostname release%d', GREETING + '25',
            ('postfix/master.cf', f'{BUSY} inet n - y - - smtpd')),
    Example('bind9', 'bind/db.site',
            '$TTL 1\n@ SOA localhost. root %d 1 1 1 1\n@ NS localhost.\n@ TXT release%d',
            'host -t TXT site.test 127.0.0.1',
            ('bind/named.conf.local',
             'logging { channel a { file "/root/log"; }; category default { a; }; };')))}


def eventually(node: Node, command: str, text: str) -> None:
    wait(lambda: text in node.run(command, None), 30 * FACTOR,
         lambda: f'{node.name}: no "{text}" from `{command}`: {node.run(command, None)}', pause=0.5)


def make_upgrades(packages: Path, place: Path) -> None:
    """The same packages, with a change in their conffiles."""
    place.mkdir()
    for name in PACKAGES:
        package, = packages.glob(name + '_*.deb')
        if name not in CONFFILES:
            shutil.copy(package, place)
            continue
        roots.run('dpkg-deb', '-R', package, place / name)
        with open(place / name / CONFFILES[name][1:], 'a') as file:
            file.write(UPGRADED + '\n')
        roots.run('dpkg-deb', '-Znone', '-b', place / name, place / package.name)
        shutil.rmtree(place / name)


def install(net: Network, node: Node) -> None:
    for name in ('packages', 'upgrades'):
        shutil.copytree(net.work / name, node.file('/' + name))
    node.write(UNITS + 'busy.socket',
               f'[Socket]\nListenStream={BUSY}\n[Install]\nWantedBy=sockets.target\n')
    node.write(UNITS + 'busy.service', '[Service]\nExecStart=sleep infinity\n')
    web, spare = ('nginx', 'apache2') if node.name == 'one' else ('apache2', 'nginx')
    node.run(f'''echo 127.0.1.1 {node.name} >>/etc/hosts
                 echo postfix postfix/main_mailer_type select Local only | debconf-set-selections
                 echo postfix postfix/mailname string example.org | debconf-set-selections
                 rm -f /var/lib/man-db/auto-update /etc/ssh/ssh_host_* /etc/ssh/sshd_config.d/*
                 find /etc/sudoers.d -type f ! -name README -delete
                 cp /usr/share/openssh/sshd_config /etc/ssh
                 cp .ssh/id_ed25519 /etc/ssh/ssh_host_ed25519_key
                 for type in rsa ecdsa; do
                     ssh-keygen -qt ecdsa -N '' -f /etc/ssh/ssh_host_${{type}}_key
                 done
                 {servers.INSTALL} --skip-same-version /packages/*.deb
                 systemctl disable --now {spare}
                 systemctl reset-failed
                 systemctl enable --now busy.socket {web} haproxy postfix named
                 systemctl restart ssh''')


def download(work: Path) -> None:
    servers.download(work / 'packages', (*PACKAGES, 'bind9-host'))
    make_upgrades(work / 'packages', work / 'upgrades')


def set_up(net: Network) -> list[Node]:
    one, two = nodes = net.install('one', 'two')
    on_all(lambda node: install(net, node), nodes)
    one.run(f'coterie cluster create demo; coterie cluster add {two.address}')
    return nodes
