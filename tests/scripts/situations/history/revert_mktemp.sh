#!/bin/bash
# A file that began in a private temporary directory is rolled back.
. /run/sandbox/common.sh || exit

staging=$(mktemp -d -p "$TREE")
echo old >"$staging/a"
chmod 755 "$staging"
mv "$staging" "$APP"
before=$(position)
sed -i s/old/new/ "$APP/a"
try revert coterie revert "$APP/a" --to "$before"
files
