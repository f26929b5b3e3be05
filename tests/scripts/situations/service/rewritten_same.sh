#!/bin/bash
# An installed file is twice rewritten with the same content.
. /run/sandbox/common.sh || exit

start_service
for _ in 1 2; do
        cp src/a "$TARGET/a"
        wait_for_service
        sleep 0.2
done
