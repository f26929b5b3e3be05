#!/bin/bash
# A script makes each kind of backup, and restores a directory.
. /run/sandbox/common.sh || exit

deploy_app
try init coterie repo init repo
coterie repo backup repo --json | keys backup
coterie repo list repo --json | keys list
try verify coterie repo verify repo
try restore coterie repo restore repo latest /app --to copy
rm "$APP/a"
try apply coterie apply copy/app --to "$APP" --delete --times
coterie dump - | tar -t
try backup coterie backup tree.backup
files
