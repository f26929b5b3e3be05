#!/bin/bash
# `lock` is killed. The next one need not wait for the time to live.
. /run/sandbox/common.sh || exit

exec coterie lock a --ttl 1h -- sh -c ': >ready; exec sleep 1000' &
await test -e ready
kill -KILL $!
try lock wait $!
try 'next lock' coterie lock a --wait=1min -- true
