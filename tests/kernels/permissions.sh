#!/bin/bash
# The checks of permissions, run by boot.sh in its guest. usage: permissions.sh BIN-DIR
set -eu
export COTERIE_TIMEOUT_FACTOR=20

# Only a machine of our own may have these changed.
for kind in hardlinks symlinks regular fifos; do
        echo 1 >/proc/sys/fs/protected_$kind
done
tests/cluster/run.py --bin "$1" caching.changed_rights --only on_another_node \
        --only standalone_after_put --only standalone_after_apply_revert_and_rules
