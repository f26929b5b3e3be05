#!/bin/bash
# A deployment swaps two directories.
. /run/sandbox/common.sh || exit

deploy_app
cp -a "$APP" "$APP.new"
sed -i s/old/new/ "$APP.new/a"
mv "$APP" "$APP.old"
mv "$APP.new" "$APP"
try undo coterie undo "$APP" --yes
files
