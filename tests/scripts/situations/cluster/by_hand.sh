#!/bin/bash
# A playbook sets up a cluster with its own corosync.conf, and changes that file.
# options: sleeps
. /run/sandbox/hosts.sh || exit

runs_version() { on "$1" corosync-cmapctl -g totem.config_version | grep "= $2$"; }
await_version() {
        for host in alder birch; do await runs_version $host "$1"; done
        await_synced alder birch
}

make_hosts alder birch
corosync_conf alder birch >corosync.conf
try join on birch coterie cluster join --db /var/lib/coterie/tree.db
for host in alder birch; do
        on $host cp corosync.conf /etc/corosync
        on $host systemctl start corosync
        on $host systemctl start coterie
done
await on alder coterie cluster init --if-needed
await_synced alder birch
on birch coterie cluster init --if-needed --json | jq -c '{changed}'

try put on alder coterie cluster conf put corosync.conf
try 'early reload' on alder coterie cluster conf reload
try install on alder coterie cluster conf install
try install on birch coterie cluster conf install
try reload on birch coterie cluster conf reload
await_version 2
on alder sed 's/^totem {/&\ntoken: 4000/' /etc/corosync/corosync.conf >corosync.conf
on alder coterie cluster conf apply corosync.conf --dry-run --json | keys apply
try apply on alder coterie cluster conf apply corosync.conf
await_version 3
on birch corosync-cmapctl -g totem.token
try rename on alder coterie cluster rename birch beech
on birch grep -o 'name: .*' "$TREE/corosync.conf"
await_synced alder birch
try 'leave, which ends the quorum' on birch coterie cluster leave
try 'leave --force' on birch coterie cluster leave --force
