#!/bin/bash
# A deployment reloads the service once, however often the script waits.
. /run/sandbox/common.sh || exit

start_service
echo new >src/a
try apply coterie apply src --to "$APP" --delete
wait_for_service
wait_for_service
files "$TARGET"
coterie service wait web 2>&1
