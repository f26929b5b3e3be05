#!/bin/bash
# A pipeline deploys, finds that its test fails, and takes the deployment back.
. /run/sandbox/common.sh || exit

deploy_app
echo new | tee src/a >src/d
rm src/b
try apply coterie apply src --to "$APP" --delete
try undo coterie undo "$APP" --yes
files
