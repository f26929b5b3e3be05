#!/bin/bash
# A playbook runs twice on a cluster of one, with an unchanged corosync.conf.
# options: sleeps
. /run/sandbox/hosts.sh || exit

make_hosts alder
for run in 1 2; do
        try "create $run" on alder coterie cluster create example
        try 'status --wait' on alder coterie status --wait 2min
        on alder coterie cluster init --if-needed --json | jq -c '{changed}'
        on alder cp /etc/corosync/corosync.conf .
        on alder coterie cluster conf apply corosync.conf --json | jq -c '{changed}'
        try upgrade on alder coterie cluster upgrade
done
on alder sh -c 'echo "direct_port = 5416" >>/etc/coterie/coterie.conf'
try restart on alder systemctl restart coterie
try 'status --wait' on alder coterie status --wait 2min
on alder coterie status --json | jq .cluster.direct_port
