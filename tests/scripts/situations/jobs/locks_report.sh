#!/bin/bash
# A monitor lists who holds a lease and who waits for it, as text and as JSON.
. /run/sandbox/common.sh || exit

listed() { [ "$(coterie locks --json | jq length)" = "$1" ]; }

echo "idle: $(coterie locks --json | jq length)"
exec coterie lock backup -- sh -c 'until [ -e finish ]; do sleep 0.1; done' &
await listed 1
exec coterie lock backup --wait -- true &
await listed 2
coterie locks --json | jq -c 'sort_by(.state)[] | {kind, mode, state, lease}'
coterie locks --json | keys locks
coterie locks | head -n 1 | tr -s ' '
coterie locks | awk 'NR > 1 { print NF, $5, $6, $7, $NF }' | sort
touch finish
wait
echo "afterwards: $(coterie locks --json | jq length)"
