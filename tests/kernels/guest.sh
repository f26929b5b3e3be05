#!/bin/bash
# The tests that depend on the kernel, run by boot.sh in its guest. usage: guest.sh BIN-DIR
set -u
bin=$1
status=0
export COTERIE_TIMEOUT_FACTOR=20 COTERIE_ROUNDS=30

for suite in notify pause create_race; do
        CK_RUN_SUITE=$suite CK_TIMEOUT_MULTIPLIER=20 "$bin/unit_fuse" || status=1
done
tests/mount/run.py --bin "$bin" name_cache || status=1
tests/cluster/run.py --bin "$bin" mounts || status=1
exit $status
