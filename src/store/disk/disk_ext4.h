/* disk_ext4.h (private to store): the blocks that ext2, ext3 and ext4 reserve for root.
 *
 * statfs(2) leaves them out of f_bavail. The kernel gives them to the user `resuid`, who is root by
 * default, to the group `resgid` unless that is 0, and to whoever has CAP_SYS_RESOURCE; see
 * ext4(5). It also keeps some clusters for itself, which f_bfree includes although nobody can have
 * them.
 *
 * Any thread. */
#pragma once

#include "disk_private.h"

#include <sys/statvfs.h>

/* Whether this process gets the reserved blocks. False for other filesystems. */
bool disk_ext4_grants_reserve(const struct disk_mount *mount);
/* The free blocks for a process that does. `vfs` describes the filesystem of `path`. */
uint64_t disk_ext4_free_blocks(const char *path, const struct statvfs *vfs);
/* An attribute in /sys/fs/ext4 of the filesystem that holds `path`. */
errint_t disk_ext4_read(const char *path, const char *name, char *ret, size_t size);
