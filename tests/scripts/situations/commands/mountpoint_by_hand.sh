#!/bin/bash
# The mount point of a daemon that was started by hand can be removed.
. /run/sandbox/common.sh || exit

try stop coterie stop
try rmdir rmdir "$TREE"
