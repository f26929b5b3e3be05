#!/bin/bash
# A job drops its privileges, and writes to the tree.
. /run/sandbox/common.sh || exit

chmod 777 "$TREE"
try lock coterie lock a -- setpriv --reuid 65534 --regid 65534 --clear-groups \
        sh -c 'echo x >"$TREE/f"'
files
