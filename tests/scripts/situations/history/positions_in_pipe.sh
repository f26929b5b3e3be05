#!/bin/bash
# A script takes positions from the text of `history` and `changes`, and uses them.
. /run/sandbox/common.sh || exit

deploy_app
for text in one two three; do echo $text | setsid -w coterie put "$APP/a"; done
for at in $(coterie history "$APP/a" | awk '$1 ~ /^[0-9]+\.[0-9]+$/ { print $1 }'); do
        coterie show "$APP/a" --at "$at"
done
last=$(coterie changes "$APP" -n 1 | awk 'NR == 1 { print $1 }')
try undo coterie undo "$APP" --change "$last" --yes
cat "$APP/a"
