#!/bin/bash
# A script rolls back to a time.
# options: sleeps
. /run/sandbox/common.sh || exit

deploy_app
sleep 1.2
before=$(date '+%F %T')
sleep 1.2
sed -i s/old/new/ "$APP"/*
try revert coterie revert "$APP" --to "$before"
files
