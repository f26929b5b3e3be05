#!/bin/bash
# Both halves of a split cluster are forced to go on, and a script settles the conflicts.
# options: sleeps
. /run/sandbox/hosts.sh || exit

find_loser() {
        for loser in alder birch; do
                on $loser coterie conflicts --json | jq -en 'input | any(.path)' && return
        done
}

make_hosts alder birch
corosync_conf alder birch >corosync.conf
for host in alder birch; do
        on $host cp corosync.conf /etc/corosync
        on $host systemctl start corosync
        on $host systemctl start coterie
done
await on alder coterie cluster init --if-needed
await_synced alder birch
echo old | try put on alder coterie put "$TREE/f"

unplug birch
for host in alder birch; do await status_is $host '.cluster.votes == 1 and (.writable | not)'; done
try 'status without a quorum' on birch coterie status
on birch coterie status --json | jq .reason
try 'lock without a quorum' on birch coterie lock a -- true
echo refused | try 'put without a quorum' on birch coterie put "$TREE/f"
try 'backup without a quorum' on birch coterie backup tree.backup
on birch cat "$TREE/f"
for host in alder birch; do
        try force-quorum on $host coterie cluster force-quorum --yes
        await_synced $host
        echo new | try put on $host coterie put "$TREE/$host"
done

plug_in birch
await_synced alder birch
await find_loser
try list on "$loser" coterie conflicts list
on "$loser" coterie conflicts --json | keys conflicts
on "$loser" coterie conflicts show "/$loser" --content
try diff on "$loser" coterie conflicts diff "/$loser"
try 'forget a member' on alder coterie conflicts forget 2
try apply on "$loser" coterie conflicts apply --all --keep
try drop on "$loser" coterie conflicts drop --all
on alder grep -r '' "$TREE" | sort
