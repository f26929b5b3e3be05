"""A cluster of machines that run Debian's nginx, haproxy, postfix and bind9."""
import shutil

import roots
from hosts import SOURCE
from network import on_all

PACKAGES = ('nginx', 'nginx-common', 'haproxy', 'postfix', 'bind9')
INSTALL = 'DEBIAN_FRONTEND=noninteractive dpkg --force-unsafe-io --force-confold -i '
CONTROL = '''Package: coterie
Version: 1
Architecture: all
Maintainer: nobody <nobody@example.org>
Description: the command of a build directory
'''


def download(place, packages=(*PACKAGES, 'bind9-host')):
    """The packages, and what this system lacks for them. Nothing is installed here."""
    (place / 'partial').mkdir(parents=True)
    done = roots.run('apt-get', '-y', '--download-only', '--reinstall', '--no-install-recommends',
                     '-o', f'Dir::Cache::archives={place}', '-o', 'Debug::NoLocking=1', 'install',
                     *packages, check=False, timeout=600)
    if done.returncode != 0:
        raise roots.Skip('needs a Debian mirror: ' + done.stderr.strip())


def pack_command(build, place):
    """The build's `coterie` with the real maintainer scripts, which saves a release build."""
    shutil.copytree(SOURCE / 'cmake/package/coterie', place / 'coterie/DEBIAN')
    (place / 'coterie/DEBIAN/control').write_text(CONTROL)
    roots.run('install', '-D', build / 'bin/coterie', place / 'coterie/usr/bin/coterie')
    roots.run('dpkg-deb', '-Znone', '-b', place / 'coterie', place / 'coterie_1_all.deb')
    shutil.rmtree(place / 'coterie')


def install_services(node, packages):
    shutil.copytree(packages, node.file('/packages'))
    if node.name == 'three':  # takes the ids that the services' users get elsewhere
        node.run('for n in 1 2 3; do adduser --system --group --no-create-home other$n; done')
    node.run(f'''echo postfix postfix/main_mailer_type select Local only | debconf-set-selections
                 echo postfix postfix/mailname string example.org | debconf-set-selections
                 rm -f /var/lib/man-db/auto-update
                 {INSTALL} /packages/*.deb
                 systemctl enable --now nginx haproxy postfix named''')


def set_up(net):
    """Expects the packages in net.work/packages."""
    one, *others = nodes = net.install('one', 'two', 'three')
    on_all(lambda node: install_services(node, net.work / 'packages'), nodes)
    one.run('coterie cluster create demo')
    for node in others:
        one.run('coterie cluster add ' + node.address)
    return nodes
