#!/bin/bash
# A provisioning script prepares the mount point again while the unit is stopped.
. /run/sandbox/common.sh || exit

coteried --seal "$TREE" >&2 # as the unit does since 0.6.0
coterie stop >&2
try install install -d -m 755 -o root "$TREE"
try chmod chmod 755 "$TREE"
try chown chown root: "$TREE"
try rmdir rmdir "$TREE"
