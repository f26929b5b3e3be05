#!/bin/bash
# `lock` is stopped, and the job's clean-up starts a daemon again.
# options: sleeps
. /run/sandbox/common.sh || exit

program job <<'END'
trap 'start-stop-daemon -S -b -m -p "$PWD/pid" -a /bin/sleep -- 1000; sleep 0.5' EXIT
sh -c ': >ready; exec sleep 1000'
END
exec coterie lock a -- ./job &
await test -e ready
kill $!
try lock wait $!
await test -s pid
sleep 1
try 'kill of the daemon' kill "$(<pid)"
