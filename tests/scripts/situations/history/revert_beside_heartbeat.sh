#!/bin/bash
# An edit is rolled back after a file beside it has changed 30 more times.
# options: sleeps
. /run/sandbox/common.sh || exit

deploy_app
for i in {1..100}; do
        echo "$i" >"$APP/heartbeat"
        sleep 0.2
done
for i in {101..140}; do
        echo "$i" >"$APP/heartbeat"
        [ "$i" != 110 ] || echo new >"$APP/a"
done
before=$(coterie history "$APP/a" --json | jq -r '.versions[-1].before')
coterie sync --checkpoint >&2
try revert coterie revert "$APP" --to "$before"
files
