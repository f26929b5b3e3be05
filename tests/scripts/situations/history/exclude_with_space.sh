#!/bin/bash
# The copies that a file manager makes are kept out of the history.
. /run/sandbox/common.sh || exit

try set coterie set 'history_exclude=*.conf (copy)'
coterie get history_exclude
touch "$TREE/a.conf" "$TREE/a.conf (copy)"
coterie history --json | jq -r '.versions[].path' | grep conf | sort -u
