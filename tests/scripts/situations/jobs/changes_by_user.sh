#!/bin/bash
# An audit lists what one user has changed, as text and as JSON.
. /run/sandbox/common.sh || exit

deploy_app
chown 65534 "$APP/b"
since=$(position)
setsid -w setpriv --reuid 65534 --regid 65534 --clear-groups sh -c 'echo theirs >"$APP/b"'
echo mine | setsid -w coterie put "$APP/a"
setsid -w mv "$APP/c" "$APP/d"
coterie changes "$APP" --since "$since" | awk '/^[0-9]/ { print $4, $NF; next } { print }'
coterie changes "$APP" --user nobody --json | jq -c '.changes[] | [.user, .paths[].path]'
coterie changes "$APP" -n 1 --json | jq -c '.changes[0].paths[] | {path, change, other}'
coterie changes "$APP" --since "$since" -p | grep '^[-+]'
