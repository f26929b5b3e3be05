#!/bin/bash
# A cron job mails the differences between a checkout and the tree.
. /run/sandbox/common.sh || exit

deploy_app
coterie apply src --to "$APP" --delete --dry-run --json | jq -c '{changed}'
echo edited >"$APP/a"
chmod 600 "$APP/b"
touch "$APP/stray"
command coterie apply src --to "$APP" --delete --dry-run 2>/dev/null
echo "exit $?"
command coterie apply src --to "$APP" --delete --dry-run --json 2>/dev/null | keys apply
files
