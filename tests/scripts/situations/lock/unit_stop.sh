#!/bin/bash
# systemd stops a unit by sending SIGTERM to all its processes. The job ends in its own time.
. /run/sandbox/common.sh || exit

setsid coterie lock a -- python3 -IS /run/sandbox/log_signals.py &
await test -e signals
ps -o pid= -s $! | xargs kill
await grep TERM signals
sleep 1
touch finish
try lock wait $!
uniq signals # the kernel may merge the direct signal with the forwarded one
