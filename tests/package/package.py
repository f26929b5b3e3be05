"""The packages: lintian finds no error; installed in a copy of this system they run, upgrade and purge."""
import shutil
import subprocess
import tempfile
from pathlib import Path

import hardening
from roots import Skip, group_options, need_programs, run, test

group_options(__name__, tier='nightly', properties={'FIXTURES_REQUIRED': 'packages'})

IN_ROOT = r'''
set -eu
export DEBIAN_FRONTEND=noninteractive PATH=/usr/sbin:/usr/bin:/sbin:/bin
cd "$1"
rm -rf /var/lib/coterie /etc/coterie /var/lib/pve-cluster /etc/pve # of an installation on this machine; here it is a copy
before=$(find /etc /usr /var/lib -xdev \( -path /var/lib/dpkg -o -path /var/lib/systemd -o -path '*/mandb' -o -path '/etc/*-' -o -path /etc/.pwd.lock \) -prune -o -print | sort)
dpkg -i coteried_*.deb coterie_*.deb coterie-doc_*.deb coteried-dbgsym_*.deb coterie-dbgsym_*.deb
coterie --version
coteried --check-config --config /etc/coterie/coterie.conf
for page in 'coterie' 'coteried' 'coterie.conf' 'mount.coterie'; do
        [ -n "$(find /usr/share/man -name "$page.[158].gz")" ]
done
# Each place is the one that its kind of file has.
for file in /usr/sbin/coteried /usr/sbin/mount.coterie /usr/bin/coterie /lib/systemd/system-generators/coterie-generator /lib/systemd/system/coterie-early@.target \
        /lib/systemd/system/coterie-shutdown.service /lib/systemd/system/coterie@.service /usr/lib/tmpfiles.d/coterie.conf /usr/lib/sysusers.d/coterie.conf \
        /lib/systemd/system/sysinit.target.wants/coterie-service-recover.service /var/lib/dpkg/info/coterie.postinst \
        /usr/share/bash-completion/completions/coterie /usr/share/doc/coterie-doc/guide/recover.md /usr/share/doc/coteried/copyright /etc/coterie/coterie.conf; do
        [ -f $file ] || { echo "no $file"; exit 1; }
done
ls -d /usr/lib/debug/.build-id/*/*.debug >/dev/null
[ "$(stat -c '%a %U' /var/lib/coterie)" = '700 root' ] && [ -d /etc/cluster.d ] # by systemd-tmpfiles
getent group coterie >/dev/null # by systemd-sysusers; it stays, as its number may be somewhere
coterie completion bash | cmp - /usr/share/bash-completion/completions/coterie
grep -q 'ExecStart=/usr/sbin/coteried --foreground --config /etc/coterie/coterie.conf' /lib/systemd/system/coterie.service
# A start, an upgrade (the same version again) that keeps a changed configuration, and what was written.
mkdir -p /run/coterie /var/lib/coterie /tmp/mount
if [ -c /dev/fuse ]; then
        mount -t coterie -o standalone,run_dir=/tmp/run /var/lib/coterie/tree.db /tmp/mount
        echo kept >/tmp/mount/file
        echo '# changed' >>/etc/coterie/coterie.conf
        dpkg -i coteried_*.deb coterie_*.deb
        tail -n 1 /etc/coterie/coterie.conf | grep -q '# changed'
        grep -q kept /tmp/mount/file
        coterie --run-dir /tmp/run stop
        coterie check /var/lib/coterie/tree.db
        rm -r /var/lib/coterie/*
else
        echo 'no /dev/fuse: not started'
fi
# The pmxcfs profile is off until it is chosen, and an upgrade keeps its mount.
dpkg -i coterie-pmxcfs_*.deb
[ -f /lib/systemd/system/coterie-pmxcfs.service ]
[ -z "$(find /etc/systemd -name pve-cluster.service -o -name coterie-pmxcfs.service)" ]
if [ -c /dev/fuse ]; then
        [ ! -e /usr/sbin/policy-rc.d ] || mv /usr/sbin/policy-rc.d /usr/sbin/policy-rc.d.off
        coteried-pmxcfs -l
        started=$(grep starttime /etc/pve/.version)
        exec 3>/etc/pve/file
        dpkg -i coterie-pmxcfs_*.deb
        echo kept >&3
        exec 3>&-
        grep -q kept /etc/pve/file
        [ "$started" != "$(grep starttime /etc/pve/.version)" ]
        coterie stop
        rm -r /var/lib/pve-cluster /etc/pve
        [ ! -e /usr/sbin/policy-rc.d.off ] || mv /usr/sbin/policy-rc.d.off /usr/sbin/policy-rc.d
fi
wanted=$(ls -d /etc/systemd/system/*.wants)
systemctl --root / enable coterie coterie@other coterie-backup.timer coterie-pmxcfs coterie-service
dpkg --purge coterie-pmxcfs coterie-dbgsym coteried-dbgsym coterie coteried coterie-doc
for directory in /etc/systemd/system/*.wants; do
        grep -qxF "$directory" <<<"$wanted" || rmdir "$directory"
done
after=$(find /etc /usr /var/lib -xdev \( -path /var/lib/dpkg -o -path /var/lib/systemd -o -path '*/mandb' -o -path '/etc/*-' -o -path /etc/.pwd.lock \) -prune -o -print | sort)
if [ "$before" != "$after" ]; then
        echo 'left behind, or gone:'
        diff <(echo "$before") <(echo "$after")
        exit 1
fi
'''


@test
def lint(work):
    need_programs('lintian')
    return run('lintian', '--allow-root', '--fail-on', 'error', *sorted(work.glob('*.deb')), timeout=1800).stdout


@test
def the_programs_are_hardened(work):
    need_programs('readelf')
    for package in work.glob('*.deb'):
        run('dpkg-deb', '--extract', package, work / 'files')
    elf = [path for path in (work / 'files').rglob('*')
           if path.is_file() and not path.is_symlink() and path.read_bytes().startswith(b'\x7fELF')]
    programs = [path for path in elf if path.suffix != '.debug']
    assert len(programs) == 5 and len(elf) == 10, elf
    source = Path(__file__).resolve().parents[2]
    found = {path.name: hardening.faults(path, [source]) for path in programs}
    found |= {path.name: hardening.faults_of_build(path, [source]) for path in elf if path not in programs}
    assert not any(found.values()), found
    shutil.rmtree(work / 'files')


@test
def install(work):
    """In an overlay of this system's root, in namespaces of its own: nothing of it is changed."""
    script = work / 'in-root.sh'
    script.write_text(IN_ROOT)
    outer = r'''
set -eu
cd "$1"
mkdir -p over && mount -t tmpfs tmpfs over && mkdir over/upper over/work over/root
mount -t overlay overlay -o lowerdir=/,upperdir=over/upper,workdir=over/work over/root || exit 77
mkdir -p over/root/packages && cp ./*.deb in-root.sh over/root/packages
mount --rbind /dev over/root/dev && mount -t proc proc over/root/proc && mount -t tmpfs tmpfs over/root/run && mount -t tmpfs tmpfs over/root/tmp
chroot over/root bash /packages/in-root.sh /packages
'''
    done = subprocess.run(['unshare', '--mount', '--net', '--pid', '--fork', '--kill-child', 'bash', '-c', outer, 'bash', str(work)], capture_output=True, text=True,
                          stdin=subprocess.DEVNULL)
    if done.returncode == 77:
        raise Skip('needs an overlay of the root filesystem')
    assert done.returncode == 0, 'installing: exit %d\n%s%s' % (done.returncode, done.stdout[-6000:], done.stderr[-6000:])


def main(tests, functions, build):
    packages = sorted(build.glob('package-test/now/*.deb'))
    if not packages:
        raise Skip('needs the packages that package.build makes')
    with tempfile.TemporaryDirectory(prefix='coterie-test.') as work:
        for package in packages:
            shutil.copy(package, work)
        for function in functions:
            tests.run(function, Path(work))
