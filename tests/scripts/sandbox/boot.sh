#!/bin/bash
# usage: boot.sh SCRIPT PROGRAMS
# Makes new namespaces look like a single host with Coterie at its usual paths, and runs SCRIPT
# there. Everything that it writes is in memory, and ends with this process.
set -eu
[ $$ = 1 ] || { echo 'boot.sh needs its own namespaces; use run.py or record.py' >&2; exit 2; }
. "${0%/*}/common.sh"

umask 022
umount -n -l -a -t fuse.coterie || true # our copies would keep other tests' mounts alive
mount -n -t tmpfs -o mode=755 tmpfs /run
mkdir -p /run/{sandbox,work,etc/{upper,work},local/{bin,sbin},var/{lib/coterie,backups,tmp}}
mkdir /run/stderr
: >/run/stderr/lines
cp "$1" /run/script
mount -n -r --bind "${0%/*}" /run/sandbox
mount -n -r --bind "$2" /run/local/bin
mount -n --rbind /run/local /usr/local
mount -n --bind /run/var /var
mount -n -t tmpfs tmpfs /dev/shm
mount -n -t overlay -o lowerdir=/etc,upperdir=/run/etc/upper,workdir=/run/etc/work overlay /etc
rm -rf /etc/{coterie,corosync,cluster.d,pve,.git,hosts}
mkdir -p "$TREE" /etc/coterie/services.d
echo '127.0.0.1 localhost' >/etc/hosts
hostname localhost
cd /run/work

start_daemon
timeout "$TIME_LIMIT" setsid -w bash /run/script || [ $? != 124 ] || give_up 'the script hangs'
sort -u /run/stderr/lines
command coterie stop >/dev/null 2>&1 || true # some scripts have stopped it
[ ! -e /run/given-up ]
