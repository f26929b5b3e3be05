#!/bin/bash
# `lock` is stopped. A slow logger still has to write the job's last words.
# options: sleeps
. /run/sandbox/common.sh || exit

program job <<'END'
trap 'echo bye; exit 0' TERM
exec > >(trap '' TERM; echo $BASHPID >pid; read -r line; sleep 2; echo "$line" >log)
while :; do sleep 0.2; done
END
exec coterie lock a -- ./job &
await test -s pid
kill $!
try lock wait $!
await gone "$(<pid)"
cat log
