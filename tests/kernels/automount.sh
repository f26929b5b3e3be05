#!/bin/bash
# Mounting on demand, run by boot.sh in its guest, which has autofs. usage: automount.sh BIN-DIR
set -eu
mount -t cgroup2 cgroup2 /sys/fs/cgroup
mkdir -p /dev/pts
mount -t devpts devpts /dev/pts
exec /usr/bin/python3 -B tests/kernels/automount.py "$1"
