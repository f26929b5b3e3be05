#!/bin/bash
# A backup hook and a monitor look for the mount at /etc/pve.
. /run/sandbox/hosts.sh || exit

make_hosts alder
try start on alder coteried-pmxcfs
await on alder mkdir -p /etc/pve/nodes/alder
try mountpoint on alder mountpoint -q /etc/pve
try 'in /proc/mounts' on alder grep -q ' /etc/pve fuse' /proc/mounts
on alder stat -f -c %T /etc/pve
on alder findmnt -n -t fuse.coterie -o TARGET
on alder coterie status --json | jq -r .mountpoint
