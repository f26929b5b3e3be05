#!/bin/bash
# The recipe "Restore a directory exactly".
. /run/sandbox/common.sh || exit

deploy_app
chown 1500:50 "$APP/a"
setfacl -m u:65534:r "$APP/b"
touch -d 2020-01-01 "$APP/c"
coterie repo init /var/backups/coterie >&2
id=$(coterie repo backup /var/backups/coterie --json | jq -r .id)
rm "$APP"/{a,b}
echo later | tee "$APP/c" >"$APP/d"

copy=$(mktemp -d -p /var/tmp)
coterie repo restore /var/backups/coterie "$id" /app --to "$copy" >&2 &&
        coterie apply "$copy/app" --to /etc/cluster.d/app --delete --times >&2 &&
        rm -r "$copy"
echo "recipe: exit $?"
files
getfacl -pcn "$APP/b"
date -r "$APP/c" +%F
