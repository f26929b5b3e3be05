#!/bin/bash
# rsync, which has several processes, replaces one file and deletes another.
. /run/sandbox/common.sh || exit

deploy_app
echo newer >src/a
rm src/b
touch -r "$APP/c" src/c
rsync -a --delete src/ "$APP/"
try undo coterie undo "$APP" --yes
files
