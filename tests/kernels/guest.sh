#!/bin/bash
# The tests that depend on the kernel, run by boot.sh in its guest.
# usage: guest.sh BIN-DIR [brief]    With brief, the same tests make fewer repetitions.
set -u
bin=$1
status=0
export COTERIE_TIMEOUT_FACTOR=20
if [ "${2:-}" = brief ]; then
        # Each node is killed once. Loops pause longer, because emulation makes each round slower.
        export COTERIE_KILLS=${COTERIE_KILLS:-3} COTERIE_RESIZES=100 COTERIE_PAUSE_MS=30
fi

for suite in notify pause create_race sizes; do
        CK_RUN_SUITE=$suite CK_TIMEOUT_MULTIPLIER=20 "$bin/unit_fuse" || status=1
done
tests/mount/run.py --bin "$bin" name_cache takeover || status=1
tests/cli/run.py --bin "$bin" processes.restart || status=1
COTERIE_LOAD_NICE=19 tests/cluster/run.py --bin "$bin" --long restarts.mount_takeover || status=1
tests/cluster/run.py --bin "$bin" caching.mounts_in_the_tree caching.file_sizes || status=1
tests/cluster/run.py --bin "$bin" writes.open_files --only only_the_last_close_is_told \
        --only one_node_maps_at_a_time --only a_dirty_page_does_not_undo_a_write \
        --only reads_and_writes_go_on_beside_a_claim --only sqlite_wal_is_refused_on_a_second_node ||
        status=1
exit $status
