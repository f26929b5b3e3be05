#!/bin/bash
# `apply` copies a directory that everybody can read over a private one.
. /run/sandbox/common.sh || exit

deploy_app
chmod 700 "$APP"
try first coterie apply src --to "$APP"
stat -c %a "$APP"
try again coterie apply src --to "$APP"
