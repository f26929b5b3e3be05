#!/bin/bash
# Boots one of Debian's kernels under qemu and runs tests in it. The guest has no network. It sees
# this machine's files read-only, below an overlay in its own memory.
# usage: tests/kernels/boot.sh [--zfs] SERIES BIN-DIR [SCRIPT [ARGUMENT...]]
# SERIES is 6.1 or 6.12. SCRIPT, by default guest.sh, gets BIN-DIR and the arguments. With --zfs,
# the guest has OpenZFS, which is built at the first use.
set -euo pipefail

zfs=false
if [ "$1" = --zfs ]; then
        zfs=true
        shift
fi
series=$1
bin=$(realpath "$2")
source=$(realpath "$(dirname "$0")/../..")
script=$(realpath "${3:-$source/tests/kernels/guest.sh}")
arguments=("$bin" "${@:4}")
cache=$bin/../kernels
kills=${COTERIE_KILLS:-}

skip() {
        echo "skipped: $1"
        exit 77
}

[ "$(id -u)" = 0 ] || skip "needs root"
[ "$(uname -m)" = x86_64 ] || skip "needs an x86-64 machine"
for program in qemu-system-x86_64 cpio depmod; do
        command -v $program >/dev/null || skip "needs the program $program"
done
package=$(apt-cache pkgnames "linux-image-$series." |
        grep -E '^linux-image-[0-9.]+(-[0-9]+|\+deb[0-9]+(\+[0-9]+)?)-amd64$' |
        sort -V | tail -n 1) || skip "this release of Debian has no Linux $series"
version=${package#linux-image-}
kernel=$cache/$version

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
mkdir -p "$cache"
# Two guests may want the same kernel at the same time.
exec 3>"$kernel.lock"
flock 3
if [ ! -d "$kernel" ]; then
        (cd "$work" && apt-get -qq -o APT::Sandbox::User=root download "$package" busybox-static)
        for deb in "$work"/*.deb; do dpkg-deb -x "$deb" "$work/kernel"; done
        [ -d "$work/kernel/lib" ] || ln -s usr/lib "$work/kernel/lib"
        depmod -b "$work/kernel" "$version"
        mv "$work/kernel" "$kernel"
fi
exec 3>&-
openzfs=$kernel-openzfs
if $zfs && [ ! -d "$openzfs" ]; then
        "$source/tests/kernels/build-openzfs.sh" "$version" "$openzfs"
fi

mkdir -p "$work"/initrd/{dev,host,changes,root}
cp "$(find "$kernel" -type f -path '*/bin/busybox')" "$work/initrd/"
{
        echo '#!/busybox sh'
        modprobe -d "$kernel" -S "$version" -a --show-depends virtio_pci 9pnet_virtio 9p overlay \
                fuse loop crc32c_generic ext4 veth bridge autofs4 |
                awk '$1 == "insmod" && !seen[$2]++ { print $2 }' |
                while read -r module; do
                        xz -dcf "$module" >"$work/initrd/$(basename "$module" .xz)"
                        echo "/busybox insmod /$(basename "$module" .xz)"
                done
        cat <<'END'
/busybox mount -t 9p -o ro,trans=virtio,version=9p2000.L,cache=loose,msize=512000 host /host
/busybox mount -t tmpfs tmpfs /changes
/busybox mkdir /changes/upper /changes/work
/busybox mount -t overlay -o lowerdir=/host,upperdir=/changes/upper,workdir=/changes/work o /root
/busybox cp /job /root/coterie-job
exec /busybox switch_root /root /bin/bash /coterie-job
END
} >"$work/initrd/init"
cat >"$work/initrd/job" <<END
export PATH=/usr/sbin:/usr/bin HOME=/root LANG=C.UTF-8 PYTHONUNBUFFERED=1 TMPDIR=/scratch
export COTERIE_KILLS=${kills@Q}
mount -t proc proc /proc
mount -t sysfs sysfs /sys
mount -t devtmpfs devtmpfs /dev
mount -t tmpfs tmpfs /run
mkdir /dev/shm /scratch
mount -t tmpfs tmpfs /dev/shm
# The model needs user xattrs, which tmpfs has only since Linux 6.6.
# The nodes of a cluster have a /run of their own, so this is mounted elsewhere.
truncate -s 64G /run/tmp.img && mkfs.ext4 -q -O ^has_journal -N 100000 /run/tmp.img
mount -o loop,discard,noinit_itable /run/tmp.img /scratch && chmod 1777 /scratch
ln -s /proc/self/fd /dev/fd
ip link set lo up
echo "Linux \$(uname -r)"
if $zfs; then
        export PATH=\$PATH:${openzfs@Q}/bin LD_LIBRARY_PATH=${openzfs@Q}/lib
        insmod ${openzfs@Q}/spl.ko && insmod ${openzfs@Q}/zfs.ko && zfs version
fi
cd ${source@Q} && bash ${script@Q} ${arguments[*]@Q}
echo "the guest's tests ended with status \$?"
sleep 1
echo o >/proc/sysrq-trigger
sleep 60
END
chmod +x "$work/initrd/init"
(cd "$work/initrd" && find . | cpio -o -H newc --quiet) >"$work/initrd.img"

# With random addresses, qemu translates every library anew for each process. Automatic groups would
# cancel nice(2).
faster='norandmaps noautogroup mitigations=off init_on_alloc=0 hardened_usercopy=off apparmor=0'
faster+=' audit=0 cryptomgr.notests'
qemu-system-x86_64 -accel tcg -smp 1 -m 4096 -nic none -display none -vga none -no-reboot \
        -serial stdio -kernel "$kernel/boot/vmlinuz-$version" -initrd "$work/initrd.img" \
        -append "console=ttyS0 quiet panic=-1 no_timer_check $faster" \
        -virtfs local,path=/,mount_tag=host,security_model=none,readonly=on,multidevs=remap \
        </dev/null | stdbuf -oL tr -d '\r' | tee "$work/console"
grep -qx "the guest's tests ended with status 0" "$work/console"
