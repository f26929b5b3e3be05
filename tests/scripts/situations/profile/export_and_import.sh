#!/bin/bash
# A tree moves to another host in pmxcfs's format.
. /run/sandbox/hosts.sh || exit

make_hosts alder birch
try start on alder coteried-pmxcfs
await on alder mkdir -p /etc/pve/priv
echo secret | try put on alder coterie put /etc/pve/priv/key
on alder coterie export pmxcfs exported.db --json | keys export
try 'export over a file' on alder coterie export pmxcfs exported.db
sqlite3 exported.db 'SELECT name, type, length(data) FROM tree ORDER BY name'
try import on birch coterie import pmxcfs exported.db --db /var/lib/pve-cluster/config.db
coterie import pmxcfs exported.db --db other.db --json | keys import
try start on birch coteried-pmxcfs
on birch cat /etc/pve/priv/key
