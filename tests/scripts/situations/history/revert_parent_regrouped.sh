#!/bin/bash
# A directory is rolled back after another user got access to its parent.
. /run/sandbox/common.sh || exit

mkdir -m 750 "$TREE/team"
mkdir "$TREE/team/app"
echo old >"$TREE/team/app/a"
before=$(position)
setfacl -m u:65534:rx "$TREE/team"
sed -i s/old/new/ "$TREE/team/app/a"
try revert coterie revert "$TREE/team/app" --to "$before"
files
