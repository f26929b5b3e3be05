#!/bin/bash
# A file with many versions goes back to a recent one that was short-lived.
# options: sleeps
. /run/sandbox/common.sh || exit

deploy_app
for i in {1..70}; do
        echo "$i" >"$APP/a"
        sleep 0.2
done
for i in {1..20}; do
        echo "step $i" >"$APP/a"
done
before=$(coterie history "$APP/a" --json | jq -r '.versions[-16].position')
coterie sync --checkpoint >&2
try revert coterie revert "$APP" --to "$before"
files
