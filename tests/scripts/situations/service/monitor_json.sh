#!/bin/bash
# A monitor reads the state of a service, before and after a bad change.
. /run/sandbox/common.sh || exit

start_service
coterie service status --json | keys status
coterie service status | awk '{ print $1, $3 }'
echo BAD >"$APP/a"
try wait coterie service wait web
command coterie service status --json | keys failed
command coterie service status web | awk '$1 == "web" { print $1, $3 }' | head -n 1
try status coterie service status
echo good | try put coterie put "$APP/a"
wait_for_service
