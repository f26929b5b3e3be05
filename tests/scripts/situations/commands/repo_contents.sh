#!/bin/bash
# A script looks into two backups, reports on them, and forgets one.
. /run/sandbox/common.sh || exit

deploy_app
try init coterie repo init repo
first=$(coterie repo backup repo --json | jq -r .id)
echo new >"$APP/a"
try backup coterie repo backup repo
try diff coterie repo diff repo "$first" latest
coterie repo diff repo "$first" latest --json | keys diff
coterie repo ls repo latest /app | awk '{ print $1, $NF }'
coterie repo ls repo latest /app --json | keys ls
coterie repo cat repo "$first" /app/a
try 'cat of a missing file' coterie repo cat repo latest /app/missing
coterie repo metrics repo | awk '$2 == "TYPE" { print "KEY", $3, $4 }'
try forget coterie repo forget repo "$first"
coterie repo list repo --json | jq length
