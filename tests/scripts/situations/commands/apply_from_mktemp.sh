#!/bin/bash
# A hook renders files into a temporary directory, and keeps the mode as the guide says.
. /run/sandbox/common.sh || exit

deploy_app
stage=$(mktemp -d)
echo new | tee "$stage/a" >"$stage/d"
chmod --reference="$APP" "$stage"
coterie apply "$stage" --to "$APP" --delete --json | jq -c '{changed}'
coterie apply "$stage" --to "$APP" --delete --json | jq -c '{changed}'
files
