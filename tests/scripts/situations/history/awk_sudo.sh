#!/bin/bash
# A script reads the author of a change behind sudo, by column and from JSON.
. /run/sandbox/common.sh || exit

deploy_app
(
        echo 1 >/proc/self/loginuid # as if the user "daemon" had logged in
        exec sed -i s/old/new/ "$APP/a"
)
coterie history "$APP/a" | awk '/^[0-9]/ { print $6, $7, $8 }'
coterie history "$APP/a" --json | jq -c '.versions[] | [.uid, .user]'
