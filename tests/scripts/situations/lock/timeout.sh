#!/bin/bash
# timeout(1) ends a job, and the lease is free afterwards.
. /run/sandbox/common.sh || exit

timeout 1000 coterie lock a -- sh -c ': >ready; exec sleep 1000' &
await test -e ready
kill -ALRM $! # the time is up
try timeout wait $!
try 'next lock' coterie lock a -- true
