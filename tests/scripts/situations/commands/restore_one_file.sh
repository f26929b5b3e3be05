#!/bin/bash
# The guide: an overwritten file and a deleted private one come back from a repository.
. /run/sandbox/common.sh || exit

deploy_app
echo secret | install -m 600 -o 33 /dev/stdin "$APP/key"
coterie repo init repo >&2
coterie repo backup repo >&2
echo broken >"$APP/a"
rm "$APP/key"
try 'without --overwrite' coterie repo restore repo latest /app/a --to "$TREE"
try overwritten coterie repo restore repo latest /app/a --to "$TREE" --overwrite
try deleted coterie repo restore repo latest /app/key --to "$TREE"
try all coterie repo restore repo latest --to "$TREE" --overwrite
files
