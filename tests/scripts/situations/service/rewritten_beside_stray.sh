#!/bin/bash
# An installed file is rewritten with the same content, beside a local file.
. /run/sandbox/common.sh || exit

start_service
echo local >"$TARGET/local.pem"
cp src/a "$TARGET/a"
try apply coterie apply src --to "$APP" --delete
wait_for_service
wait_for_service
