#!/bin/bash
# A cron job renders files for services, and reloads only if `put` has changed one.
. /run/sandbox/common.sh || exit

install -d -m 750 -g 33 "$APP"
render() { echo "$1" | coterie put "${@:2}" --json | jq -c '{changed}'; }
for text in one one two; do
        render $text "$APP/hosts"
        render $text /app/password --mode 0640 --owner root:www-data
        (umask 077 && render $text "$APP/token")
done
echo "output: $(echo three | coterie put "$APP/hosts" | wc -c) bytes"
try empty coterie put "$APP/flag" </dev/null
echo x | try 'missing directory' coterie put "$APP/x/y"
files
