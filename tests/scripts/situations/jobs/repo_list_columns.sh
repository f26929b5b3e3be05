#!/bin/bash
# A cron job takes ids and positions from `repo list`, and forgets all but two backups.
. /run/sandbox/common.sh || exit

deploy_app
coterie repo init repo >&2
for text in 1 2 3 4; do
        echo $text >"$APP/a"
        coterie repo backup repo >&2
done
coterie repo list repo | awk '{ print NF, "columns" }' | uniq
coterie repo list repo | sed -n '1p;$p' | tr -s ' '
coterie repo list repo | awk 'NR > 1 && NF > 2 { print $1, $7 }' >listed
head -n -2 listed | while read -r id _; do try forget coterie repo forget repo "$id"; done
read -r id at < <(tail -n 2 listed)
coterie repo cat repo "$id" /app/a
coterie show "$APP/a" --at "$at"
coterie repo prune repo --keep-last 1 --json | jq -c '[.kept, .removed | length]'
