#!/bin/bash
# A script edits two files with two programs, and calls `undo`.
. /run/sandbox/common.sh || exit

deploy_app
sed -i s/old/new/ "$APP/a"
sed -i s/old/new/ "$APP/b"
try undo coterie undo "$APP" --yes
files
