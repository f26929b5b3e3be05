#!/bin/bash
# A file with a local owner loses a permission in the tree.
. /run/sandbox/common.sh || exit

start_service
chown 1500:1500 "$TARGET/a"
chmod 640 "$APP/a"
wait_for_service
files "$TARGET"
