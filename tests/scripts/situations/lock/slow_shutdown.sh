#!/bin/bash
# `lock` is stopped. The server behind its wrapper needs 13 s to save its state.
# options: sleeps
. /run/sandbox/common.sh || exit

program server <<'END'
trap 'trap "" TERM; sleep 13; echo saved >state; exit' TERM
sh -c 'echo $PPID >pid; exec sleep 1000' &
wait
END
echo unsaved >state
exec coterie lock a -- sh -c './server >log 2>&1; echo ended' &
await test -s pid
kill $!
try lock wait $!
await gone "$(<pid)"
cat state
