#!/bin/bash
# A check for Nagios reads the text of `status`, `usage` and `get`.
. /run/sandbox/common.sh || exit

deploy_app
coterie status | grep -ow writable | head -n 1
coterie status | awk '$1 ~ /^position/ { print $1, $2 }' | tr -s 0-9 N
coterie usage | awk '{ print $1 }'
for name in sync_level history history_age_max history_versions_max; do coterie get $name; done
coterie get --json | jq -r '.[] | "KEY \(.name) \(.scope)"'
