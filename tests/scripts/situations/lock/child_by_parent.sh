#!/bin/bash
# A script stops the job by signalling the children of `lock`.
. /run/sandbox/common.sh || exit

exec coterie lock a -- sleep 1000 &
await pgrep -fx 'sleep 1000'
echo "children: $(ps -o comm= --ppid $! | xargs)"
ps -o pid= --ppid $! | xargs kill
try lock wait $!
