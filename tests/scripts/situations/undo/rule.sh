#!/bin/bash
# A rule forbids the mode that `undo` would bring back.
. /run/sandbox/common.sh || exit

deploy_app
chmod 600 "$APP/a"
coterie rule add private mode /app/a file=0600 >&2
try undo coterie undo "$APP" --yes
files
