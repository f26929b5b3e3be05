"""Machines on which pcs has made a Pacemaker cluster. Coterie is installed, but not set up."""
import shutil

from network import FACTOR, Network, Node, on_all
from servers import INSTALL
from units import wait

PACKAGES = ('pacemaker', 'pacemaker-cli-utils', 'pcs', 'csync2', 'nginx', 'nginx-common')
PASSWORD = 'only-for-tests'


def install(net: Network, *names: str) -> list[Node]:
    """New machines that run only pcsd. Expects the packages in net.work/packages."""
    def prepare(node: Node) -> None:
        shutil.copytree(net.work / 'packages', node.file('/packages'))
        node.run(f'''rm -f /var/lib/man-db/auto-update
                     systemctl disable --now corosync
                     ln -s /dev/null /run/systemd/system/pacemaker.service
                     {INSTALL} /packages/*.deb
                     systemctl unmask --runtime pacemaker
                     systemctl disable --now pacemaker corosync nginx
                     rm /etc/corosync/corosync.conf
                     echo hacluster:{PASSWORD} | chpasswd
                     systemctl enable --now pcsd''')

    nodes = net.install(*names)
    hosts = ''.join(f'{node.address} {name}\n' for name, node in net.nodes.items())
    for node in net.nodes.values():
        node.write('etc/hosts', '127.0.0.1 localhost\n' + hosts)
    on_all(prepare, nodes)
    return nodes


def wait_online(node: Node, count: int) -> None:
    wait(lambda: node.run('crm_mon --output-as xml', None).count(' online="true"') == count,
         90 * FACTOR, lambda: node.run('pcs status', None), pause=1)


def set_up(net: Network) -> list[Node]:
    """The machines have no power switches, so fencing is off."""
    one, *_ = nodes = install(net, 'one', 'two', 'three')
    one.run(f'''pcs host auth one two three -u hacluster -p {PASSWORD}
                pcs cluster setup example one two three --start --enable''')
    wait_online(one, 3)
    one.run('pcs property set stonith-enabled=false')
    return nodes
