#!/bin/bash
# A script creates a cluster, uses it from both nodes, and takes it apart.
# options: sleeps
. /run/sandbox/hosts.sh || exit

make_hosts alder birch
try create on alder coterie cluster create example
try 'add --dry-run' on alder coterie cluster add birch --dry-run
try add on alder coterie cluster add birch
await_synced alder birch
try status on birch coterie cluster status
try upgrade on birch coterie cluster upgrade
# A member's clock is not always known.
on birch coterie members --json | jq 'del(.[].clock_behind_ms)' | keys members
on birch coterie nodes --json | jq 'del(.[].clock_behind_ms)' | keys nodes
on birch coterie status --json | jq '{mode, cluster}' | keys status
on birch coterie members | awk '{ print $1, $2 }'

echo shared | try put on alder coterie put "$TREE/f"
on birch cat "$TREE/f"
try 'lease of the other node' on alder coterie lock a -- ssh birch 'coterie lock a -- true'
try 'flock of the other node' on alder flock "$TREE/f" ssh birch "flock -n $TREE/f true"
try 'node set' on alder coterie node set role standby
await on birch coterie node get alder role
on birch coterie node get alder role

try 'remove itself' on alder coterie cluster remove alder --yes
try remove on alder coterie cluster remove birch --yes
try 'status of the removed node' on birch coterie status
await_synced alder
on alder cat "$TREE/f"
try retire on alder coterie cluster retire --force --yes
try 'status of the retired node' on alder coterie status
