#!/bin/bash
# A job succeeds and leaves a process in the background.
. /run/sandbox/common.sh || exit

coterie lock a -- sh -c 'nohup sleep 1000 >/dev/null 2>&1 & echo $! >pid'
sleep 0.5
try 'next lock' coterie lock a -- true
try 'kill of that process' kill "$(<pid)"
