#!/bin/bash
# Ctrl-C comes during the first of three jobs that a script runs under the lock.
. /run/sandbox/common.sh || exit

program job <<'END'
echo "job $1" >>started
[ "$1" != 1 ] || exec awk 'BEGIN { print "READY"; getline }'
END
program loop <<'END'
for i in 1 2 3; do coterie lock a -- ./job "$i"; done
END
on_terminal ./loop $'\cC' >&2
cat started
