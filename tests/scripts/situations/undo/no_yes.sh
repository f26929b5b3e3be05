#!/bin/bash
# These calls change nothing.
. /run/sandbox/common.sh || exit

deploy_app
sed -i s/old/new/ "$APP/a"
try 'without --yes' coterie undo "$APP"
echo y | try 'y in a pipe' coterie undo "$APP"
try 'dry run' coterie undo "$APP" --dry-run
try 'unknown path' coterie undo "$TREE/none" --yes
files
