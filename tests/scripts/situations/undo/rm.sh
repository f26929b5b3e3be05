#!/bin/bash
# A removed directory comes back.
. /run/sandbox/common.sh || exit

deploy_app
rm -r "$APP"
try undo coterie undo "$APP" --yes
files
