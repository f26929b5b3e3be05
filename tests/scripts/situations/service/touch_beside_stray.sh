#!/bin/bash
# An installed file is touched, beside a local file.
. /run/sandbox/common.sh || exit

start_service
echo local >"$TARGET/local.pem"
touch "$TARGET/a"
wait_for_service
