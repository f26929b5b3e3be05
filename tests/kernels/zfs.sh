#!/bin/bash
# Run by `boot.sh --zfs` in its guest.
# usage: zfs.sh BIN-DIR test [OPTION...]     the tests of test_zfs.py
#        zfs.sh BIN-DIR bytes [OPTION...]    the measurements of zfs_bytes.py
#        zfs.sh BIN-DIR day [OPTION...]      those of bench/proxmox_day.py
set -eu
export COTERIE_TIMEOUT_FACTOR=20 COTERIE_IMAGES=/dev/shm
case $2 in
test) exec tests/kernels/run.py --bin "$1" zfs "${@:3}" ;;
bytes) exec tests/kernels/zfs_bytes.py --bin "$1" "${@:3}" ;;
day) exec bench/proxmox_day.py --fs zfs --bin "$1" "${@:3}" ;;
*) echo "zfs.sh: expected test, bytes or day, not $2" >&2 && exit 2 ;;
esac
