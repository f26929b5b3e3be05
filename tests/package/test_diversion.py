"""Which daemon the command `pmxcfs` starts. dpkg runs the real maintainer scripts of
coterie-pmxcfs in a copy of this system's root; the two daemons only print their names."""
import tempfile
from pathlib import Path

import roots
from roots import test

SOURCE = Path(__file__).resolve().parents[2]
SCRIPTS = SOURCE / 'cmake/package/coterie-pmxcfs'
UNIT = 'coterie-pmxcfs.service'


def install(root, name, version, files):
    tree = Path(tempfile.mkdtemp(dir=root.parent)) / name
    control = f'Package: {name}\nVersion: {version}\nArchitecture: all\n'
    for path, text in {'DEBIAN/control': control, **files}.items():
        (tree / path).parent.mkdir(parents=True, exist_ok=True)
        (tree / path).write_text(text)
    roots.run('chmod', '-R', '755', tree)
    roots.run('dpkg-deb', '--build', '-Znone', tree)
    roots.install(root, [tree.with_suffix('.deb')])


def install_pmxcfs(root, version):
    install(root, 'pve-cluster', version,
            {'usr/bin/pmxcfs': '#!/bin/sh\necho "${0##*/}" %d "$@"\n' % version})


def install_profile(root):
    install(root, 'coterie-pmxcfs', 2, {
        **{'DEBIAN/' + script.name: script.read_text() for script in SCRIPTS.glob('p*')},
        'usr/lib/coterie-pmxcfs/choose-pmxcfs': (SCRIPTS / 'choose-pmxcfs').read_text(),
        'usr/lib/systemd/system/' + UNIT: (SOURCE / 'systemd' / UNIT).read_text(),
        'usr/sbin/coteried-pmxcfs': '#!/bin/sh\necho profile "$@"\n'})


@test(programs=('dpkg', 'systemctl'))
def pmxcfs_starts_the_enabled_daemon(root):
    def starts(wanted):
        said = roots.run('chroot', root, '/usr/bin/pmxcfs', '-l').stdout
        assert said == wanted + ' -l\n', said

    install_pmxcfs(root, 1)
    install_profile(root)
    starts('pmxcfs 1')
    roots.run('systemctl', '--root', root, 'enable', UNIT)
    install_pmxcfs(root, 2)
    starts('profile')
    install_profile(root)
    starts('profile')
    roots.run('systemctl', '--root', root, 'disable', UNIT)
    starts('pmxcfs 2')
    install(root, 'coterie-pmxcfs', 1, {})  # a version from before the diversion
    starts('pmxcfs 2')
    install_profile(root)
    roots.run('chroot', root, 'dpkg', '--purge', 'coterie-pmxcfs')
    starts('pmxcfs 2')
    assert 'pmxcfs' not in roots.run('chroot', root, 'dpkg-divert', '--list').stdout
    assert not (root / 'usr/lib/coterie-pmxcfs').exists()


def main(tests, functions, build):
    for function in functions:
        work = Path(tempfile.mkdtemp(prefix='coterie-test.'))
        try:
            tests.run(function, roots.make_root(work))
        finally:
            roots.run('umount', '-l', work, check=False)
            work.rmdir()
