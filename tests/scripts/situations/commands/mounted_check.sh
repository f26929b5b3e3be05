#!/bin/bash
# A boot script and a monitor find out whether the tree is mounted and the daemon runs.
. /run/sandbox/common.sh || exit

look() {
        try mountpoint mountpoint -q "$TREE"
        findmnt -n -t fuse.coterie -o TARGET,FSTYPE
        try status coterie status
        try 'status --wait' coterie status --wait 100ms
        try sync coterie sync
        echo x | try put coterie put "$TREE/f"
}

look
try stop coterie stop
look
