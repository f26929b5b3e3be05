#!/bin/bash
# usage: host.sh NAME
# Gives new namespaces the directories of a host, and keeps them alive. hosts.sh runs it.
set -eu
[ "$0" = /run/sandbox/host.sh ] || { echo 'host.sh runs only in the sandbox' >&2; exit 2; }

hostname "$1"
ip link set lo up
mount -n -t tmpfs -o mode=755 tmpfs /var
mkdir -p /var/{run,tmp,lib/{coterie,corosync,pve-cluster}}
for directory in sandbox work hosts stderr; do
        mkdir "/var/run/$directory"
        mount -n --bind "/run/$directory" "/var/run/$directory"
done
mount -n --rbind /var/run /run
mkdir -p /etc/{corosync,pve}
# Corosync must not find the machine's control groups, or it may leave that of the test.
for directory in /etc/{coterie,corosync} /dev/shm /sys/fs/cgroup; do
        mount -n -t tmpfs -o mode=755 tmpfs "$directory"
done
printf '%s\n' 'log_size = 1M' '# no lazy_paths' >/etc/coterie/pmxcfs.conf
printf '%s\n' 'log_size = 1M' 'db = /var/lib/coterie/tree.db' "mountpoint = $TREE" \
        >/etc/coterie/coterie.conf
cd /run/work
echo $$ >"/run/hosts/$1"
exec sleep infinity
