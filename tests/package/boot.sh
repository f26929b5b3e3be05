#!/bin/bash
# boot.sh ROOT CONSOLE: the first process of new mount, PID, network, UTS, IPC and cgroup namespaces becomes systemd in ROOT, as in a container.
# CONSOLE: a terminal, for what it says there.
set -eu
root=$1 console=$2

mount -t proc proc "$root/proc"
# systemd itself raises fs.file-max and fs.nr_open. Only the network's sysctls are the machine's own.
mount --bind -o ro "$root/proc/sys" "$root/proc/sys"
mount --bind /proc/sys/net "$root/proc/sys/net"
# Pacemaker resets its machine through this file when it panics.
[ ! -e /proc/sysrq-trigger ] || mount --bind /dev/null "$root/proc/sysrq-trigger"
mount -t sysfs -o ro sysfs "$root/sys"
mount -t cgroup2 cgroup2 "$root/sys/fs/cgroup"
mount -t tmpfs -o mode=755 tmpfs "$root/run"
mount -t tmpfs -o mode=1777 tmpfs "$root/tmp"
mount -t tmpfs -o mode=755,nosuid tmpfs "$root/dev"
for node in null zero full random urandom tty fuse autofs cpu_dma_latency; do
        [ -c "/dev/$node" ] || continue
        touch "$root/dev/$node"
        mount --bind "/dev/$node" "$root/dev/$node"
done
touch "$root/dev/console"
mount --bind "$console" "$root/dev/console"
mkdir "$root/dev/pts" "$root/dev/shm"
mount -t devpts -o newinstance,ptmxmode=666 devpts "$root/dev/pts"
ln -s pts/ptmx "$root/dev/ptmx"
ln -s /proc/self/fd "$root/dev/fd"
ip link set lo up

mkdir -p "$root/.old"
cd "$root"
pivot_root . .old
umount -l /.old
mount --make-rshared / # as nspawn does: else namespaces of services keep what is unmounted
exec env -i container=coterie-test PATH=/usr/sbin:/usr/bin:/sbin:/bin /lib/systemd/systemd --log-target=journal --show-status=no </dev/null
