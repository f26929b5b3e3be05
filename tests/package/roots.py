"""Copies of this system's root for packages: overlays, in the mount namespace of whoever calls; nothing of the system is changed."""
import os
import shutil
import subprocess
import sys
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[1] / 'lib'))
import failures
from machine import Skip
from registry import group_options, test  # noqa: F401 - tests import them from here


def run(*argv, check=True, timeout=120, **kw):
    done = subprocess.run([str(a) for a in argv], capture_output=True, text=True, stdin=subprocess.DEVNULL, timeout=timeout, **kw)
    if check and done.returncode != 0:
        raise AssertionError('%s: exit %d\n%s%s' % (' '.join(map(str, argv)), done.returncode, done.stdout[-4000:], done.stderr[-4000:]))
    return done


def need_root():
    if os.geteuid() != 0:
        raise Skip('needs root')


def need_programs(*names):
    for name in names:
        if not shutil.which(name):
            raise Skip('needs the program %s' % name)


def enter_namespaces(marker='--inner'):
    """Runs this program again as the first process of mount and PID namespaces of its own: what it mounts and starts ends with it."""
    if marker in sys.argv:
        sys.argv.remove(marker)
        run('mount', '--make-rprivate', '/')
        run('umount', '-l', '-a', '-t', 'fuse.coterie', check=False)  # a copy of somebody else's mount here would keep it alive
        return
    probe = run('unshare', '--mount', '--pid', '--fork', '--mount-proc', 'true', check=False)
    if probe.returncode != 0:
        raise Skip('needs mount and PID namespaces: ' + probe.stderr.strip())
    sys.stdout.flush()
    os.execvp('unshare', ['unshare', '--mount', '--pid', '--fork', '--kill-child', '--mount-proc', sys.executable, *sys.argv, marker])


def packages_of(directory, names=('coteried', 'coterie', 'coterie-doc')):
    found = [next(iter(sorted(Path(directory).glob('%s_*.deb' % name))), None) for name in names]
    if None in found:
        raise Skip('no packages in %s: package.build makes them' % directory)
    return found


def make_root(place):
    """An overlay of / below `place`, writable in memory; returns its directory."""
    place = Path(place)
    place.mkdir(parents=True, exist_ok=True)
    run('mount', '-t', 'tmpfs', '-o', 'mode=755', 'coterie-test', place)
    for name in ('upper', 'work', 'root'):
        (place / name).mkdir()
    root = place / 'root'
    # Without xino, a directory gets a new inode number whenever the kernel drops it from its cache.
    options = 'xino=on,lowerdir=/,upperdir=%s,workdir=%s' % (place / 'upper', place / 'work')
    done = run('mount', '-t', 'overlay', 'overlay', '-o', options, root, check=False)
    if done.returncode != 0:
        raise Skip('no overlay of the root here: ' + done.stderr.strip())
    # Of an installation on this machine; here it is a copy.
    for gone in ('var/lib/coterie', 'etc/coterie', 'etc/cluster.d'):
        shutil.rmtree(root / gone, ignore_errors=True)
    return root


def install(root, packages):
    """By dpkg, inside the root."""
    (root / 'packages').mkdir(exist_ok=True)
    for package in packages:
        shutil.copy(package, root / 'packages')
    run('mount', '-t', 'proc', 'proc', root / 'proc')
    try:
        return run('chroot', root, 'dpkg', '-i', *['/packages/' + p.name for p in packages],
                   env={'PATH': '/usr/sbin:/usr/bin:/sbin:/bin', 'DEBIAN_FRONTEND': 'noninteractive'})
    finally:
        run('umount', root / 'proc')


class Tests:
    """Named steps that build on each other; counts, and says what failed."""

    def __init__(self):
        self.counts = {'passed': 0, 'failed': 0, 'skipped': 0}

    def run(self, function, *args):
        try:
            note = function(*args)
        except Skip as e:
            self.counts['skipped'] += 1
            print('skipped  %s  %s' % (function.__name__, e), flush=True)
            return False
        except Exception as e:  # noqa: BLE001 - a test may fail in any way
            self.counts['failed'] += 1
            print('failed   %s: %s: %s' % (function.__name__, type(e).__name__, e))
            print(failures.explain(e))
        else:
            self.counts['passed'] += 1
            print('passed   %s%s' % (function.__name__, '  ' + note if note else ''))
        sys.stdout.flush()
        return self.counts['failed'] == 0

    def finish(self):
        print('%(passed)d passed, %(failed)d failed, %(skipped)d skipped' % self.counts)
        return 1 if self.counts['failed'] else 0 if self.counts['passed'] else 77


def exit_with(main):
    try:
        sys.exit(main())
    except Skip as e:
        print('skipped  %s' % e)
        sys.exit(77)
