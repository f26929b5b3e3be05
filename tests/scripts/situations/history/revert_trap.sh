#!/bin/bash
# A script notes the position, makes all kinds of changes, and rolls them back.
. /run/sandbox/common.sh || exit

deploy_app
before=$(position)
sed -i s/old/new/ "$APP"/*
rm "$APP/b"
echo x >"$APP/d"
chmod 700 "$APP"
try revert coterie revert "$APP" --to "$before"
files
