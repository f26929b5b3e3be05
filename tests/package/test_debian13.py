"""Some groups with the packages of Debian 13, whatever this system is.

Their machines are copies of the root, so the groups run in a root that mmdebstrap has installed.
The programs are built against that root's headers and libraries. This system's compiler does it,
because Debian 13's is too old."""
import re
from collections.abc import Callable
from pathlib import Path

from hosts import SOURCE
from roots import Skip, Tests, group_options, need_programs, run, test

group_options(__name__, tier='nightly', seconds=900)

PACKAGES = '''acl adduser attr bind9-host ca-certificates certbot corosync cron curl dbus fuse3 git
              iproute2 libc6-dev netbase nftables nginx openssh-server openssl pebble procps python3
              sudo systemd-sysv'''.split()
PACKAGES += re.findall(r'[\w.-]+-dev\b',
                       (SOURCE / 'tools/install-packages.sh').read_text().split('\nquick=')[0])
# The machines call pivot_root, which fails in a chroot.
ENTER = '''root=$1 source=$2 build=$3; shift 3
mount --bind "$root" "$root"
for path in /dev /proc /sys "$source" "$build"; do
    mkdir -p "$root$path"
    case $path in /dev | /sys) how=--rbind ;; *) how=--bind ;; esac
    mount $how "$path" "$root$path"
done
cd "$root"; pivot_root . mnt; umount -l /mnt; unset TMPDIR; exec "$@"'''


def inside(build: Path, *argv: object) -> str:
    done = run('unshare', '--mount', 'sh', '-ec', ENTER, 'sh', build / 'debian13', SOURCE, build,
               *argv, timeout=3600, check=False)
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout


def install(build: Path) -> None:
    root, stamp = build / 'debian13', build / 'debian13/packages.txt'
    if stamp.exists() and stamp.read_text().split() == PACKAGES:
        inside(build, 'apt-get', 'update')
        return
    mirrors = run('apt-get', 'indextargets', '--format', '$(REPO_URI)', 'Label: Debian').stdout
    if not mirrors:
        raise Skip('needs a Debian mirror; run apt-get update')
    run('rm', '-rf', '--one-file-system', root)
    run('unshare', '--mount', 'mmdebstrap', '--variant=apt', '--include=' + ','.join(PACKAGES),
        '--dpkgopt=force-unsafe-io', '--skip=cleanup/apt/lists', 'trixie', root,
        f'deb {mirrors.split()[0]} trixie main', timeout=1800)
    stamp.write_text('\n'.join(PACKAGES))


def build_programs(build: Path) -> None:
    root, tree = build / 'debian13', build / 'debian13-build'
    modules = [*root.glob('usr/lib/*/pkgconfig'), root / 'usr/share/pkgconfig']
    run('env', f'PKG_CONFIG_SYSROOT_DIR={root}', 'PKG_CONFIG_LIBDIR=' + ':'.join(map(str, modules)),
        'cmake', '-S', SOURCE, '-B', tree, '-G', 'Ninja', f'-DCMAKE_SYSROOT={root}',
        '-DCMAKE_BUILD_TYPE=Release', '-DCMAKE_SKIP_RPATH=ON', '-DCOTERIE_WERROR=ON',
        '-DCOTERIE_LTO=OFF', '-DBUILD_TESTING=OFF', timeout=600)
    run('ninja', '-C', tree, 'programs', timeout=3600)


def run_group(build: Path, *words: str, suite: str = 'package') -> None:
    inside(build, '/usr/bin/python3', SOURCE / 'tests' / suite / 'run.py',
           '--bin', build / 'debian13-build/bin', *words)


@test
def the_daemon_uses_the_libfuse_of_debian_13(build: Path) -> None:
    libraries = inside(build, 'ldd', build / 'debian13-build/bin/coteried')
    assert 'libfuse3.so.4 => /' in libraries and 'not found' not in libraries, libraries


@test
def the_mount_works(build: Path) -> None:
    for group in 'names', 'takeover':
        run_group(build, group, suite='mount')
    run_group(build, 'processes.restart', suite='cli')


@test
def the_examples_work(build: Path) -> None:
    run_group(build, 'examples')


@test
def the_recipes_work(build: Path) -> None:
    run_group(build, 'recipes')


@test
def corosync_restarts_in_a_new_cluster(build: Path) -> None:
    run_group(build, 'new_cluster', '--only', 'a_stopped_daemon_does_not_keep_corosync_running')


def main(tests: Tests, functions: list[Callable[..., None]], build: Path) -> None:
    need_programs('apt-get', 'cmake', 'mmdebstrap', 'ninja', 'pivot_root')
    build = build.resolve()
    install(build)
    build_programs(build)
    for function in functions:
        tests.run(function, build)
