#!/bin/bash
# A local change is discarded, and then there is nothing to discard.
. /run/sandbox/common.sh || exit

start_service
echo local >"$TARGET/a"
coterie service discard web --json | keys discard
wait_for_service
files "$TARGET"
: >reloads
try 'second discard' coterie service discard web
echo "further reloads: $(wc -l <reloads)"
