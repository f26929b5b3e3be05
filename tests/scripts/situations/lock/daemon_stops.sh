#!/bin/bash
# The daemon stops under a holder and a waiter.
# options: sleeps
. /run/sandbox/common.sh || exit

both_are_listed() { coterie locks --json | jq -e 'length == 2'; }

exec coterie lock a -- sh -c ': >ready; exec sleep 1000' &
holder=$!
await test -e ready
began=$SECONDS
exec coterie lock a --wait=30s -- true &
waiter=$!
await both_are_listed
coterie stop >&2
try holder wait "$holder"
try waiter wait "$waiter"
((SECONDS - began < 29)) || echo 'the waiter has used all its time'
