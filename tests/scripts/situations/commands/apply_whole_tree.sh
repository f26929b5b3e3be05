#!/bin/bash
# A checkout of the whole tree is deployed, and a commit has removed a file.
. /run/sandbox/common.sh || exit

deploy_app
mkdir checkout
cp -a "$APP" checkout
rm checkout/app/b
try apply coterie apply checkout --to "$TREE" --delete
files
