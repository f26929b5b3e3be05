#!/bin/bash
# A job restarts the daemon, and writes after the next renewal of its lease.
# options: sleeps
. /run/sandbox/common.sh || exit

try lock coterie lock a --ttl 45s -- sh -c 'coterie restart && sleep 16 && echo x >"$TREE/f"'
files
