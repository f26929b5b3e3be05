#!/bin/bash
# The guide's way to share what a local tool has changed.
. /run/sandbox/common.sh || exit

start_service
echo local >"$TARGET/a"
ln -s a "$TARGET/enabled"
try publish coterie service publish web --new
try wait coterie service wait web
files
