#!/bin/bash
# The recipe "Leave Coterie", as far as it needs neither a cluster nor packages.
. /run/sandbox/common.sh || exit

start_service
runner=$!
wait_for_service
try dump coterie dump tree.tar
kill "$runner"
try runner wait "$runner"
rm -rf /etc/coterie/services.d
try stop coterie stop
tar -tf tree.tar
files "$TARGET"
