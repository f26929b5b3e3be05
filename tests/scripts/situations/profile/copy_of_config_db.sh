#!/bin/bash
# Another host starts from a copy of config.db.
. /run/sandbox/hosts.sh || exit

make_hosts alder birch
seq 20000 >large
try start on alder coteried-pmxcfs
await on alder cp large /etc/pve
try stop on alder coterie stop
on alder cp /var/lib/pve-cluster/config.db .
on birch cp config.db /var/lib/pve-cluster
try start on birch coteried-pmxcfs
try compare on birch cmp large /etc/pve/large
