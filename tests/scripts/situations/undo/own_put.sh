#!/bin/bash
# A script puts two files in turn, tests each, and takes back the second.
. /run/sandbox/common.sh || exit

deploy_app
echo good | coterie put "$APP/a"
echo bad | coterie put "$APP/b"
try undo coterie undo "$APP/b" --yes
files
