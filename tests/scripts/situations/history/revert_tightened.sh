#!/bin/bash
# A deployment closes a file too far, its test fails, and the script rolls back.
. /run/sandbox/common.sh || exit

deploy_app
before=$(position)
chmod 600 src/a
echo new >src/b
try apply coterie apply src --to "$APP"
try revert coterie revert "$APP" --to "$before"
files
