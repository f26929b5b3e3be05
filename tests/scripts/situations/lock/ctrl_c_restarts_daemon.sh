#!/bin/bash
# After Ctrl-C, the job's clean-up starts a daemon again.
# options: sleeps
. /run/sandbox/common.sh || exit

program job <<'END'
trap 'start-stop-daemon -S -b -m -p "$PWD/pid" -a /bin/sleep -- 1000; sleep 0.5' EXIT
awk 'BEGIN { print "READY"; getline }'
END
on_terminal 'coterie lock a -- ./job' $'\cC' >&2
await test -s pid
sleep 1
try 'kill of the daemon' kill "$(<pid)"
