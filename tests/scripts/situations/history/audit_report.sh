#!/bin/bash
# A nightly report lists and shows what has changed since the position of the last one.
. /run/sandbox/common.sh || exit

deploy_app
last=$(position)
echo new >src/a
rm src/b
echo added >src/d
setsid -w coterie apply src --to "$APP" --delete >&2
setsid -w chmod 600 "$APP/c"
coterie history "$TREE" --since "$last" --json | keys history
coterie changes "$TREE" --since "$last" --json | keys changes
coterie changes "$TREE" --since "$last" | grep '^ '
coterie diff "$TREE" --from "$last"
try 'nothing new' coterie changes "$TREE" --since "$(position)"
