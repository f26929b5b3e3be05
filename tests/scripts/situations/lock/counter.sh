#!/bin/bash
# Four workers increment a counter under the lock.
. /run/sandbox/common.sh || exit

program increment <<'END'
echo $(($(<"$TREE/counter") + 1)) >"$TREE/counter"
END
echo 0 >"$TREE/counter"
seq 30 | xargs -P4 -n1 coterie lock a --wait=5min -- ./increment
files
