#!/bin/bash
# A cron job rolls back a first deployment, whose directory did not exist before.
. /run/sandbox/common.sh || exit

touch "$TREE/other"
before=$(position)
deploy_app
try revert coterie revert "$APP" --to "$before"
files
