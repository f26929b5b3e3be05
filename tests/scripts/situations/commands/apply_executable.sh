#!/bin/bash
# A commit makes a public script executable, and the next one takes that back.
. /run/sandbox/common.sh || exit

deploy_app
for mode in 755 644; do
        chmod $mode src/a
        try "apply $mode" coterie apply src --to "$APP" --delete
        stat -c %a "$APP/a"
done
