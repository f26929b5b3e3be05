#!/bin/bash
# A provisioning script measures the disk and the tree.
. /run/sandbox/common.sh || exit

mkdir "$APP"
try write coterie bench write "$APP" --size 1K --max-bytes 8K
coterie bench write "$APP" --size 1K --max-bytes 8K --json |
        jq -s 'last | del(.amplification, .disk_bytes, .disk_source)' | # not on every machine
        keys write
try stream coterie bench stream /dev/null --max-bytes 1M
try probe-sync coterie probe-sync /var/lib/coterie --seconds 1
files
