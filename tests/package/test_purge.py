"""What the packages' maintainer scripts keep, and what they say about it, under a real dpkg."""
import shutil
import tempfile
from pathlib import Path

import roots
from hosts import SOURCE
from roots import test

SCRIPTS = {'coterie': SOURCE / 'cmake/package/coterie/postrm',
           'coteried': SOURCE / 'cmake/package/postrm'}
CONTROL = '''Package: %s
Version: 1
Architecture: all
Maintainer: nobody <nobody@example.org>
Description: the script that ends a removal
'''
KEYS = ('var/lib/coterie-service/nginx/saved/today/site.pem', 'var/lib/coterie/tree.db')


class System:
    """An empty root with both packages. Their scripts reach it through DPKG_ROOT."""

    def __init__(self, root, packages):
        self.root = root
        (root / 'var/lib/dpkg').mkdir(parents=True)
        self.dpkg('--install', *packages)

    def dpkg(self, *arguments):
        done = roots.run('dpkg', '--root', self.root, '--force-script-chrootless',
                         '--force-unsafe-io', '--log', self.root / 'log', *arguments)
        return done.stdout + done.stderr


@test(programs=['dpkg', 'dpkg-deb'])
def a_purge_names_the_directories_that_may_hold_keys(system):
    for key in KEYS:
        (system.root / key).parent.mkdir(parents=True)
        (system.root / key).write_text('secret')
    assert 'was kept' not in system.dpkg('--remove', *SCRIPTS)
    said = system.dpkg('--purge', *SCRIPTS)
    for directory in ('/var/lib/coterie-service', '/var/lib/coterie'):
        line, = (line for line in said.splitlines() if line.startswith(directory + ' was kept'))
        assert 'private keys' in line and line.endswith('rm -r ' + directory), line
    assert [(system.root / key).read_text() for key in KEYS] == ['secret', 'secret']


@test(programs=['dpkg', 'dpkg-deb'])
def a_purge_removes_empty_directories_silently(system):
    for name in ('coterie', 'coterie-service'):
        (system.root / 'var/lib' / name).mkdir()
    assert 'was kept' not in system.dpkg('--purge', *SCRIPTS)
    assert not list(system.root.glob('var/lib/coterie*'))


def pack(work, name):
    (work / name / 'DEBIAN').mkdir(parents=True)
    (work / name / 'DEBIAN').chmod(0o755)
    (work / name / 'DEBIAN/control').write_text(CONTROL % name)
    if name in SCRIPTS:
        shutil.copy(SCRIPTS[name], work / name / 'DEBIAN')
    roots.run('dpkg-deb', '-Znone', '-b', work / name)
    return work / (name + '.deb')


def main(tests, functions, build):
    with tempfile.TemporaryDirectory(prefix='coterie-test.') as work:
        packages = [pack(Path(work), name) for name in SCRIPTS]
        for function in functions:
            tests.run(function, System(Path(work, function.__name__), packages))
