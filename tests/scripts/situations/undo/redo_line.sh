#!/bin/bash
# A script runs the command that `undo` prints for redoing the change.
. /run/sandbox/common.sh || exit

deploy_app
sed -i s/old/new/ "$APP/a"
redo=$(coterie undo "$APP" --yes | sed -n 's/.*To redo: //p')
cat "$APP/a"
try redo sh -c "$redo"
files
