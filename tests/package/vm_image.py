"""The disk of a virtual machine with a minimal installation of this release of Debian."""
import hashlib
import platform
import tempfile
from pathlib import Path

from roots import Skip, run

PACKAGES = ('linux-image-amd64', 'zstd', 'systemd-sysv', 'udev', 'dbus', 'apparmor', 'ifupdown',
            'iproute2', 'procps', 'openssh-server', 'corosync', 'bind9', 'bind9-host', 'strace')
# The default initramfs has drivers for all hardware, and takes long to unpack in emulation.
FEW_DRIVERS = '''mkdir -p "$1/etc/initramfs-tools/conf.d" "$1/usr/share/initramfs-tools/modules.d"
echo MODULES=list >"$1/etc/initramfs-tools/conf.d/drivers"
printf '%s\\n' virtio_pci virtio_blk ext4 >"$1/usr/share/initramfs-tools/modules.d/drivers"
echo '/dev/vda / ext4 errors=remount-ro 0 1' >"$1/etc/fstab"'''


def dependencies(package: Path) -> list[str]:
    return [entry.split()[0] for entry in
            run('dpkg-deb', '-f', package, 'Depends').stdout.split(',')]


def sources() -> list[str]:
    """The Debian mirrors that this system uses."""
    lines = run('apt-get', 'indextargets', '--format', 'deb $(REPO_URI) $(RELEASE) main',
                'Origin: Debian').stdout.splitlines()
    if not lines:
        raise Skip('needs a Debian mirror; run apt-get update')
    return sorted(set(lines))


def prepare(cache: Path, packages: list[Path]) -> Path:
    """Returns a directory with `disk`, `vmlinuz` and `initrd.img`. The disk has what the packages
    depend on. It is made again when that changes, or when the mirror has newer versions."""
    if platform.machine() != 'x86_64':
        raise Skip('needs an x86-64 machine')
    wanted = sorted({*PACKAGES, *(name for package in packages for name in dependencies(package))})
    recipe = run('apt-cache', 'show', '--no-all-versions', *wanted).stdout + FEW_DRIVERS
    image = cache / hashlib.sha256(recipe.encode()).hexdigest()[:16]
    if image.exists():
        return image
    run('rm', '-rf', '--one-file-system', cache)
    cache.mkdir(parents=True)
    with tempfile.TemporaryDirectory(dir=cache) as place:
        root, new = Path(place, 'root'), Path(place, 'new')
        run('unshare', '--mount', 'mmdebstrap', '--variant=minbase',
            '--include=e2fsprogs,' + ','.join(wanted), '--setup-hook=' + FEW_DRIVERS,
            platform.freedesktop_os_release()['VERSION_CODENAME'], root, *sources(), timeout=1800)
        new.mkdir()
        run('cp', '-L', root / 'vmlinuz', root / 'initrd.img', new)
        run('mkfs.ext4', '-q', '-E', 'lazy_itable_init=0', '-d', root, new / 'disk', '3G',
            timeout=600)
        new.rename(image)
    return image
