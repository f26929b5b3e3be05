#!/bin/bash
# A daily report asks for a span that begins before the history does, and for a quiet path.
. /run/sandbox/common.sh || exit

deploy_app
mkdir "$TREE/quiet"
coterie changes "$APP" --since '1d ago' | tr -s 0-9 N
coterie changes "$APP" --since yesterday --json | jq '.changes | length'
coterie changes "$TREE/quiet" --since "$(position)" | tr -s 0-9 N
coterie history "$APP/a" --since '1d ago' --json | jq '.versions | length'
