#!/bin/bash
# A job that had to wait gets the time to live that it asked for.
. /run/sandbox/common.sh || exit

both_are_listed() { coterie locks --json | jq -e 'length == 2'; }

exec coterie lock a -- sh -c ': >ready; until [ -e finish ]; do sleep 0.2; done' &
await test -e ready
exec coterie lock a --ttl 1h --wait -- sh -c 'sleep 1; coterie locks --json >locks' &
await both_are_listed
touch finish
wait
jq -c '.[] | {ttl_ms, state}' locks
