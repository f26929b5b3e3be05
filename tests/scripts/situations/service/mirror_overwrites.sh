#!/bin/bash
# Rollouts overwrite a local change in a mirror.
. /run/sandbox/common.sh || exit

start_service mirror
echo local >"$TARGET/a"
wait_for_service
for name in a b; do
        echo new | try "put $name" coterie put "$APP/$name"
        wait_for_service
done
try doctor coterie doctor
try status coterie service status
files "$TARGET"
