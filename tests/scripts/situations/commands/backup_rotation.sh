#!/bin/bash
# A cron job keeps backups in files, and reads one file back as the guide says.
. /run/sandbox/common.sh || exit

deploy_app
for day in mon tue mon; do
        echo $day >"$APP/a"
        try "backup $day" coterie backup /var/backups/$day.backup
done
stat -c '%n %a' /var/backups/*.backup
coterie dump --from /var/backups/tue.backup | tar -xO ./app/a
coterie backup now.backup --json | keys backup
try restore coterie restore now.backup --db scratch.db
coterie check scratch.db --json | jq -c '{inodes, entries, faults}'
try 'check of a text' coterie check src/a
try 'check of nothing' coterie check missing.db
