#!/bin/bash
# A bad change is refused by `put`, written directly, and undone.
. /run/sandbox/common.sh || exit

start_service
echo BAD | try put coterie put "$APP/a"
echo BAD >"$APP/a"
wait_for_service
try status coterie service status
coterie service status web --json | keys status
try undo coterie undo "$APP" --yes
wait_for_service
