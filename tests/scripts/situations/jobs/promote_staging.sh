#!/bin/bash
# A job promotes one directory of the tree to another, and returns if a test fails.
. /run/sandbox/common.sh || exit

deploy_app
cp -a "$APP" "$TREE/staging"
for text in good bad; do
        echo $text | tee "$TREE/staging/a" >"$TREE/staging/$text"
        before=$(position)
        try "promote $text" coterie apply "$TREE/staging" --to "$APP" --delete
        grep -q good "$APP/a" ||
                coterie revert "$APP" --to "$before" --json | jq -c '[.changes[] | .action, .path]'
done
coterie diff "$APP" --from "$before" | wc -l
files "$APP"
