#!/bin/bash
# A local change is discarded beside a local file.
. /run/sandbox/common.sh || exit

start_service
echo local | tee "$TARGET/a" >"$TARGET/new"
try discard coterie service discard web
try wait coterie service wait web
files "$TARGET"
