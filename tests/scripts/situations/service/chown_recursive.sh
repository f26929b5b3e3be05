#!/bin/bash
# The installed files get the owner that they already have.
. /run/sandbox/common.sh || exit

start_service
chown -R root: "$TARGET"
wait_for_service
