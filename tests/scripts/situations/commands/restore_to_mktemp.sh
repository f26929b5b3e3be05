#!/bin/bash
# A drill restores into a temporary directory and a standing one, and compares them.
. /run/sandbox/common.sh || exit

deploy_app
install -d -m 700 "$TREE/private"
echo secret >"$TREE/private/key"
coterie repo init repo >&2
coterie repo backup repo >&2
copy=$(mktemp -d)
try temporary coterie repo restore repo latest --to "$copy"
try compare diff -r -x .coterie "$TREE" "$copy"
for night in 1 2; do
        try "night $night" coterie repo restore repo latest --to /var/backups/copy --overwrite
done
try 'one file' coterie repo restore repo latest /private/key --to one
files /var/backups/copy
files one
