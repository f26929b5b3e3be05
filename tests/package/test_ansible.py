"""The playbook of guide/automation.md, on three machines that cannot log in to each other."""
import os
import re
import shutil
import tempfile
import textwrap
from collections.abc import Callable
from pathlib import Path

import roots
from hosts import SOURCE, TREE, UNITS
from manual import BLOCK, GUIDE
from network import FACTOR, LINK, NAMES, Network, Node, on_all
from roots import Tests, group_options, need_programs, packages_of, run, test
from setup_cluster import CONF, DEBIAN, SETTINGS
from units import strip_services

group_options(__name__, tier='nightly', steps=True, seconds=300,
              properties={'FIXTURES_REQUIRED': 'packages'})

PAGE = BLOCK.findall((GUIDE / 'automation.md').read_text())
SUBNET = '10.79.0.'


def block(language: str, word: str) -> str:
    return next(body for kind, body in PAGE if kind == language and word in body)


class BareNode(Node):
    """A machine without Coterie, and without a key that another machine would accept."""

    def __init__(self, network: Network, name: str) -> None:
        self.name, self.machine, self.place = name, None, network.work / name
        self.address = SUBNET + str(NAMES.index(name) + 1)
        self.root = roots.make_root(self.place)
        strip_services(self.root)
        self.write('etc/fstab', '')
        self.write('etc/hostname', name + '\n')
        self.write('etc/hosts', f'127.0.0.1 localhost {name}\n')
        self.write(UNITS + 'link.service', LINK % self.address)
        self.write(CONF[1:], DEBIAN)
        self.file('/etc/corosync/authkey').unlink(missing_ok=True)
        self.write('etc/ssh/sshd_config', 'HostKey /etc/ssh/key\nPasswordAuthentication no\n'
                   'UsePAM yes\nSubsystem sftp internal-sftp\n')
        shutil.copy(network.work / 'keys/id_ed25519', self.file('/etc/ssh/key'))
        shutil.rmtree(self.file('/root/.ssh'), ignore_errors=True)
        self.write('root/.ssh/authorized_keys', (network.work / 'controller.pub').read_text())
        self.systemctl('enable', 'link', 'ssh', 'corosync')


class Site:
    """The machines, and the directory from which Ansible runs."""

    def __init__(self, net: Network, packages: list[Path]) -> None:
        self.net, self.dir = net, net.work / 'playbook'
        (self.dir / 'files').mkdir(parents=True)
        for package in packages:
            shutil.copy(package, self.dir / 'files')
        shutil.copy(SOURCE / 'docs/ansible/cluster.yml', self.dir)
        inventory = re.sub(r'node_address=192\.0\.2\.(\d)',
                           rf'node_address={SUBNET}\1 ansible_host={SUBNET}\1',
                           block('ini', '[coterie]'))
        (self.dir / 'inventory').write_text(inventory)
        (self.dir / 'ansible.cfg').write_text(
            f'[defaults]\nremote_user = root\nprivate_key_file = {net.work}/controller\n'
            f'home = {self.dir}/home\ninterpreter_python = /usr/bin/python3\ntimeout = 60\n'
            '[ssh_connection]\npipelining = true\nssh_args = -F /dev/null -o ControlMaster=auto '
            f'-o ControlPersist=20s -o UserKnownHostsFile={net.work}/keys/known_hosts\n'
            f'control_path_dir = {self.dir}/control\n')
        run('ssh-keygen', '-t', 'ed25519', '-N', '', '-f', net.work / 'controller')
        run('ip', 'address', 'add', SUBNET + '254/24', 'dev', 'switch')

    @property
    def nodes(self) -> list[Node]:
        return list(self.net.nodes.values())

    def install(self, *names: str) -> None:
        self.net.lose(*names)
        shutil.rmtree(self.dir / 'control', ignore_errors=True)  # connections to the old machines
        self.net.nodes.update({name: BareNode(self.net, name) for name in names})
        new = [self.net.nodes[name] for name in names]
        on_all(Node.boot, new)
        on_all(lambda node: node.run('rm -f /run/nologin; systemctl start ssh'), new)

    def play(self, command: str = 'ansible-playbook -i inventory cluster.yml') -> dict[str, int]:
        """How many tasks have changed each machine."""
        said = run('sh', '-ec', command, cwd=self.dir, timeout=1200 * FACTOR,
                   env=dict(os.environ, LC_ALL='C.UTF-8')).stdout
        return {name: int(n) for name, n in re.findall(r'^(\w+)\S* +: ok=\d+ +changed=(\d+)',
                                                       said, re.M)}

    def check(self) -> str:
        for node in self.nodes:
            node.wait_writable(3)
            assert '405 Not Allowed' in node.run(  # and not "413 Request Entity Too Large"
                'head -c 2M /dev/zero | curl -s --noproxy "*" --data-binary @- http://localhost/')
        (tree,) = {node.status()['tree_id'] for node in self.nodes}
        return tree


def wait_direct(site: Site, port: int) -> None:
    for node in site.nodes:
        node.wait(lambda s: s['cluster']['direct_port'] == port and
                  sum(member['path'] == 'direct' for member in s['members']) == 2)


@test
def the_first_run_makes_a_cluster(site: Site) -> None:
    site.install(*NAMES[:3])
    changes = site.play(block('sh', 'ansible-playbook'))
    assert len(changes) == 3 and all(changes.values()), changes
    site.check()
    wait_direct(site, 5415)
    said = site.nodes[0].run(f'ssh -o BatchMode=yes -o StrictHostKeyChecking=no {SUBNET}2 :', 255)
    assert 'Permission denied' in said, said


@test
def the_second_run_changes_nothing(site: Site) -> None:
    changes = site.play()
    assert changes == dict.fromkeys(NAMES[:3], 0), changes


@test
def the_third_run_brings_back_a_reinstalled_node(site: Site) -> None:
    tree, two = site.check(), site.net.nodes['two']
    two.run('coterie cluster conf apply ' + two.edit(CONF, 'token: 3000', 'token: 4000'))
    for node in site.nodes:
        node.run('coterie service adopt nginx --yes --exclude access.conf')
    site.install('one')
    site.net.nodes['one'].write('etc/nginx/conf.d/access.conf', 'deny 192.0.2.9;\n')
    site.net.nodes['one'].write('etc/nginx/conf.d/removed.conf', '# not in the tree\n')
    changes = site.play()
    site.net.nodes['one'].run('cd /etc/nginx/conf.d; test ! -e removed.conf; test -e access.conf')
    assert changes.pop('one') > 0 and changes == {'two': 0, 'three': 0}, changes
    assert site.check() == tree


@test
def an_interrupted_run_for_the_last_node_can_be_repeated(site: Site) -> None:
    tree = site.check()
    site.install('three')
    play = (site.dir / 'cluster.yml').read_text()
    (site.dir / 'interrupted.yml').write_text(play.replace('flush_handlers', 'end_play'))
    site.play('ansible-playbook -i inventory interrupted.yml')
    site.net.nodes['three'].run(f'''grep 'cluster_name: example' {CONF}
                                    corosync-cmapctl -g totem.cluster_name | grep debian''')
    changes = site.play()
    assert changes.pop('three') > 0 and changes == {'one': 0, 'two': 0}, changes
    assert site.check() == tree


@test
def only_the_variable_opens_a_port(site: Site) -> None:
    for node in site.nodes:
        node.run(f'sed -i /^direct_port/d {SETTINGS}; systemctl daemon-reload')
        node.run('systemctl restart coterie; coterie status --wait 2min')
    site.play('grep -v direct_port inventory >plain; ansible-playbook -i plain cluster.yml')
    assert not any('direct_port' in node.file(SETTINGS).read_text() for node in site.nodes)
    site.play()
    wait_direct(site, 5415)


@test
def edits_that_take_turns_are_all_kept(site: Site) -> None:
    (site.dir / 'edit.yml').write_text('- hosts: coterie\n  gather_facts: false\n  tasks:\n' +
                                       textwrap.indent(block('yaml', 'throttle'), '    '))
    site.play('ansible-playbook -i inventory edit.yml')
    lines = site.nodes[0].run(f'cat {TREE}/upstreams').splitlines()
    assert sorted(lines) == sorted(f'server {node.address};' for node in site.nodes), lines


def main(tests: Tests, functions: list[Callable[..., None]], build: Path) -> None:
    need_programs('systemctl', 'nsenter', 'corosync', 'ssh', 'sshd', 'nginx', 'ansible-playbook')
    packages = packages_of(build / 'package-test/now', ('coteried', 'coterie'))
    work = Path(tempfile.mkdtemp(prefix='coterie-test.'))
    run('mount', '-t', 'tmpfs', '-o', 'mode=755', 'coterie-test', work)
    net = Network(work, build)
    try:
        site = Site(net, packages)
        if not all(tests.run(function, site) for function in functions):
            for node in site.nodes:
                print(node.run('journalctl -n 30 -u corosync -u coterie -u coterie-service', None))
    finally:
        net.clear()
        run('umount', '-l', work)
        work.rmdir()
