#!/bin/bash
# A hook publishes what a package upgrade has changed, and leaves new files local.
. /run/sandbox/common.sh || exit

start_service
echo upgraded >"$TARGET/a"
echo dist >"$TARGET/b.dpkg-dist"
rm "$TARGET/c"
coterie service diff web --json | jq -c '.changes | sort_by(.path)'
coterie service publish web --json >published
jq -c '{changed}, (.changes[] | {action, path})' published
keys publish <published
wait_for_service
try again coterie service publish web
echo BAD >"$TARGET/a"
try bad coterie service publish web
files
