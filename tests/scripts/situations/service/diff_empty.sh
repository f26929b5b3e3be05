#!/bin/bash
# `diff` without local changes.
. /run/sandbox/common.sh || exit

start_service
echo "[$(coterie service diff web)]"
coterie service diff web --json | jq -c .changes
