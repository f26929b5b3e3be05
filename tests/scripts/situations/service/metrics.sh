#!/bin/bash
# The metrics of a service with local changes.
. /run/sandbox/common.sh || exit

start_service
echo local | tee "$TARGET/a" >"$TARGET/new"
wait_for_service
coterie metrics | awk '/^coterie_service/ && !/seconds/ { print "KEY", $0 }'
