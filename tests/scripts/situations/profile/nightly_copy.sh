#!/bin/bash
# A cron job copies config.db in three ways beside the running daemon, and checks the copies.
. /run/sandbox/hosts.sh || exit

db=/var/lib/pve-cluster/config.db

make_hosts alder
try start on alder coteried-pmxcfs
await on alder sh -c 'echo "keyboard: de" >/etc/pve/datacenter.cfg'
try sync on alder coterie sync --checkpoint
try cp on alder cp $db copied.db
try .backup on alder sqlite3 $db '.backup saved.db'
on alder sqlite3 $db .dump | sqlite3 loaded.db
for copy in copied saved loaded; do
        try "check $copy" coterie check $copy.db
        try "export $copy" coterie export pmxcfs $copy.export --from $copy.db
        sqlite3 $copy.export "select data from tree where name = 'datacenter.cfg'"
done
