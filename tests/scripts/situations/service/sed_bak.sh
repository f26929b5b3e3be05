#!/bin/bash
# sed changes nothing in an installed file, but leaves a backup. A deployment follows.
. /run/sandbox/common.sh || exit

start_service
sed -i.bak s/nomatch/x/ "$TARGET/a"
wait_for_service
echo new | coterie put "$APP/b"
wait_for_service
