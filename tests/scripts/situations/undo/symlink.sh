#!/bin/bash
# A deployment switches a symlink.
. /run/sandbox/common.sh || exit

deploy_app
ln -s app "$TREE/current"
cp -a "$APP" "$TREE/next"
ln -sfn next "$TREE/current"
try undo coterie undo "$TREE/current" --yes
readlink "$TREE/current"
