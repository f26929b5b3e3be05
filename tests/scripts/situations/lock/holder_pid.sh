#!/bin/bash
# A script finds the holder's process in `coterie locks`, and stops it.
. /run/sandbox/common.sh || exit

exec coterie lock a -- sh -c ': >ready; exec sleep 1000' &
await test -e ready
coterie locks --json >listed
jq -c --argjson lock $! '.[] | {is_lock: (.pid == $lock), command}' listed
keys locks <listed
kill $!
try lock wait $!
