#!/bin/bash
# `apply` adds a file to a directory that a team shares.
. /run/sandbox/common.sh || exit

deploy_app
setfacl -dm g:50:rwx "$APP"
echo text >src/shared
chmod 640 src/shared
try apply coterie apply src --to "$APP" --delete
files
getfacl -pcn "$APP/shared"
