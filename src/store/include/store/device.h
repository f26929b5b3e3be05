/* device.h: the filesystem and the block device below a path, and that device's counters.
 *
 * Everything comes from /proc/self/mountinfo and /sys, and needs no privileges. What is not there
 * is reported as unknown. Any thread. */
#pragma once

#include "base/base.h"

/* A mount, as /proc/self/mountinfo tells it. */
struct disk_mount {
        char fs_type[16];
        char source[256];  /* "/dev/vda1", "none" */
        char options[512]; /* of the mount and of the filesystem, comma-separated */
};
/* The mount that holds `path`, which exists. -ENOENT: not found, as in a sandbox without /proc. */
errint_t disk_mount_of(const char *path, struct disk_mount *ret);

constexpr size_t DEVICE_PATH = 512;

struct device {
        char name[160];  /* "/dev/sda3", "/dev/mapper/pve-root" */
        char disks[256]; /* the whole disks below it, "sda, sdb"; empty if it is one itself */
        /* Directories in /sys. Only a whole disk with a request queue counts flushes, so those of
         * a partition or an LVM volume are its disk's, and include its neighbors'. With several
         * disks, `flushes_at` is empty. */
        char bytes_at[DEVICE_PATH], flushes_at[DEVICE_PATH];
};

/* -ENODEV: the filesystem has no block device, as ZFS, overlay and tmpfs. -EMLINK: it has several,
 * as btrfs may. */
errint_t device_of(const char *path, struct device *ret);
/* Its second half, for the device's directory below `sysfs`, which is "/sys" except in tests. */
errint_t device_describe(const char *sysfs, const char *directory, struct device *ret);

/* Since the device appeared. These take the fields above, and return false if there is no count. */
bool device_read_bytes(const char *bytes_at, uint64_t *ret);
bool device_read_flushes(const char *flushes_at, uint64_t *ret);
