#!/bin/bash
# The shell itself writes a file twice.
. /run/sandbox/common.sh || exit

deploy_app
echo 1 >"$APP/a"
echo 2 >"$APP/a"
try undo coterie undo "$APP/a" --yes
files
