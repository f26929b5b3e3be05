#!/bin/bash
# A cron job refreshes a local copy of the tree, in which files have been added and closed.
. /run/sandbox/common.sh || exit

deploy_app
install -d -m 700 mirror
for night in 1 2; do
        coterie dump | try "night $night" coterie load - --into mirror --merge
        echo new | install -m 600 -o 33 /dev/stdin "$APP/key"
        chmod 640 "$APP/a"
done
stat -c %a mirror
files mirror
