#!/bin/bash
# The edits and `undo` each run under a lock.
. /run/sandbox/common.sh || exit

deploy_app
coterie lock a -- sh -c 'sed -i s/old/new/ "$APP/a"; sed -i s/old/new/ "$APP/b"'
try undo coterie lock a -- coterie undo "$APP" --yes
files
