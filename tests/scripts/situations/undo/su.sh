#!/bin/bash
# `undo` runs behind su, which starts a new session.
. /run/sandbox/common.sh || exit

deploy_app
sed -i s/old/new/ "$APP/a"
sed -i s/old/new/ "$APP/b"
try undo su root -c "coterie undo $APP --yes"
files
