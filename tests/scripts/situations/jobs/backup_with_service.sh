#!/bin/bash
# A node with a service makes its hourly backup, and a drill reads it on a bare machine.
. /run/sandbox/common.sh || exit

deploy_app
printf '%s\n' "path = $APP" 'reload = true' >/etc/coterie/services.d/web.conf
coterie repo init repo >&2
coterie repo backup repo --json | jq -c '{inodes, bytes, synced}'
try backup coterie backup tree.backup
try metrics coterie repo metrics repo --to backup.prom
coterie repo ls repo latest | awk '{ print $NF }'
rm -r /etc/coterie
try 'to a directory' coterie repo restore repo latest --to copy
try 'to a database' coterie repo restore repo latest --db a.db
try 'from the file' coterie restore tree.backup --db b.db
coterie dump --from tree.backup | tar -t
files copy
