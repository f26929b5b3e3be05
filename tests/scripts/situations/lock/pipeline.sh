#!/bin/bash
# In a pipeline, SIGPIPE reaches the job and the program before it.
. /run/sandbox/common.sh || exit

seq 100000 | coterie lock a -- sort -rn | head -1
echo "exits: ${PIPESTATUS[*]}"
yes | coterie lock a -- head -1
echo "exits: ${PIPESTATUS[*]}"
