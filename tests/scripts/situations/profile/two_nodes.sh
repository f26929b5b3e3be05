#!/bin/bash
# A script uses /etc/pve on two nodes, and then without a quorum.
# options: sleeps
. /run/sandbox/hosts.sh || exit

members_say() { on birch jq -e "$1" /etc/pve/.members; }

make_hosts alder birch
corosync_conf alder birch >corosync.conf
for host in alder birch; do
        on $host cp corosync.conf /etc/corosync
        on $host systemctl start corosync
        try start on $host coteried-pmxcfs
done
await on alder coterie cluster init --if-needed
await_synced alder birch
await on alder mkdir -p /etc/pve/{nodes/alder/lxc,priv/lock}
await members_say '.cluster.quorate == 1 and all(.nodelist[]; .ip)'
members_say . | keys .members
try create on alder touch /etc/pve/lxc/100.conf
on birch jq -c '.ids | map_values({node, type})' /etc/pve/.vmlist
try lock on alder mkdir /etc/pve/priv/lock/job
try 'same lock' on birch mkdir /etc/pve/priv/lock/job

unplug birch
await members_say '.cluster.quorate == 0 and .nodelist.alder.online == 0'
on birch mkdir /etc/pve/refused 2>&1 | sed 's/.*: //'
on birch ls /etc/pve/nodes/alder/lxc
