#!/bin/bash
# sed rewrites all installed files, and changes one of them.
. /run/sandbox/common.sh || exit

start_service
echo other | coterie put "$APP/b"
wait_for_service
sleep 0.2
sed -i s/other/local/ "$TARGET"/*
wait_for_service
