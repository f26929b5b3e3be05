"""Some groups with the packages of Debian 13, whatever this system is.

Their machines are copies of the root, so the groups run in a root that mmdebstrap has installed.
The programs are those of the build directory, with any library that Debian 13 lacks."""
import re
import shutil
from collections.abc import Callable
from pathlib import Path

from hosts import SOURCE
from roots import Skip, Tests, group_options, need_programs, run, test

group_options(__name__, tier='nightly', seconds=900)

PACKAGES = '''acl adduser attr bind9-host ca-certificates certbot corosync cron curl dbus fuse3 git
              iproute2 libarchive13t64 libglib2.0-0t64 libisal2 libjansson4 netbase nftables nginx
              openssh-server openssl pebble procps python3 sudo systemd-sysv'''.split()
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


def add_libraries(build: Path) -> None:
    ldd = ('ldd', build / 'bin/coterie', build / 'bin/coteried')
    ours = dict(re.findall(r'(\S+) => (/\S+)', run(*ldd).stdout))
    for name in re.findall(r'(\S+) => not found', inside(build, *ldd)):
        shutil.copy(ours[name], build / 'debian13/usr/lib' / name)


def run_group(build: Path, *words: str) -> None:
    inside(build, '/usr/bin/python3', SOURCE / 'tests/package/run.py', '--bin', build / 'bin',
           *words)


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
    need_programs('apt-get', 'mmdebstrap', 'pivot_root')
    build = build.resolve()
    install(build)
    add_libraries(build)
    for function in functions:
        tests.run(function, build)
