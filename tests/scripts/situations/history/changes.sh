#!/bin/bash
# A script reports the last change.
. /run/sandbox/common.sh || exit

deploy_app
try changes coterie changes "$APP" -n 1
coterie changes "$APP" -n 1 --json | keys changes
