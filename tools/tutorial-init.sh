#!/bin/bash
# The first process in the sandbox of tutorial.sh: hides the host's configuration and state, starts
# the nodes, and stays until it is killed.
set -euo pipefail
umask 022

inner=/var/lib/tutorial

cluster() { $inner/tools/cluster.sh --dir $inner/state/nodes "$@"; }
make_empty() {
        local path
        for path; do
                [ ! -d "$path" ] || mount -n -t tmpfs -o mode=755 tmpfs "$path"
        done
}

# The programs are copied, because a node may not see the clone: it can lie below /mnt or /root.
# Of /etc, only what shells, editors and libraries need is copied.
hide_host() { # STATE-DIRECTORY BINARIES
        local stage=$1/stage name
        mkdir "$stage"
        make_empty "$stage"
        mkdir -p "$stage"/tutorial/{bin,etc,state,tools}
        install "$2"/{coterie,coteried} "$stage/tutorial/bin"
        install "$(dirname "$0")/cluster.sh" "$stage/tutorial/tools"
        for name in group inputrc ld.so.cache localtime mke2fs.conf nanorc os-release passwd \
                terminfo vim; do
                [ ! -e /etc/$name ] || cp -RH /etc/$name "$stage/tutorial/etc"
        done
        cp -R /etc/alternatives "$stage/tutorial/etc"
        mount -n --bind "$1" "$stage/tutorial/state"
        cd /
        umount -n -l -a -t fuse.coterie || true # these copies would keep the host's mounts alive
        mount -n --move "$stage" /var/lib
        mount -n --bind $inner/etc /etc
        make_empty /run /var/log
}

# Runs inside a node, and gives it the paths of an installed Coterie.
prepare_node() {
        cp -a $inner/etc /run/etc
        mount --bind /etc/corosync /run/etc/corosync
        mount --rbind /run/etc /etc
        mkdir -p /etc/cluster.d /etc/coterie/services.d /var/lib/coterie-service
        make_empty /root /tmp /var/tmp /var/backups /var/lib/coterie-service
        printf '%s\n' 'db = /var/lib/coterie/tree.db' 'mountpoint = /etc/cluster.d' \
                >/etc/coterie/coterie.conf
        # noinit_itable: ext4's work on a new disk would count among Coterie's writes.
        mount -o remount,lazytime,noinit_itable /var/lib/coterie
}

start_nodes() {
        local n
        COTERIE_CLUSTER=tutorial COTERIE_TOKEN_MS=3000 cluster up 3 --no-daemon
        for n in 1 2 3; do
                cluster exec $n bash -ec \
                        "$(declare -p inner; declare -f make_empty prepare_node); prepare_node"
        done
        cluster exec 1 coterie cluster init --db /var/lib/coterie/tree.db
        for n in 1 2 3; do
                cluster exec $n coteried --config /etc/coterie/coterie.conf \
                        --log-file /run/coteried.log
        done
        for n in 1 2 3; do
                until [ "$(cluster exec $n coterie members | grep -cw synced)" = 3 ]; do
                        if [ $SECONDS -gt 300 ]; then
                                cluster exec $n tail /run/coteried.log
                                exit 1
                        fi
                        sleep 0.3
                done
        done
}

if [ $$ -ne 1 ] || [ $# -ne 2 ]; then
        echo "tutorial-init.sh is a part of tools/tutorial.sh; run that instead" >&2
        exit 2
fi
hide_host "$1" "$2"
start_nodes
touch $inner/state/ready
while :; do sleep 3600 || true; done # bash reaps orphans meanwhile
