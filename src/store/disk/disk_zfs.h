/* disk_zfs.h: writing the log on ZFS; for disk.c. No state, and one writer per file at a time.
 *
 * The log writes its last page again with every operation, which costs nothing in a page cache.
 * ZFS differs in two ways. A flush copies each write(2) to its intent log, even if a later one
 * covers it. And a commit compresses and writes the whole record of 128 KiB around the page,
 * including what an earlier pass through the log has left there. */
#pragma once

#include "base/base.h"

/* The size of the file's records, or 0 if it is not on ZFS. */
size_t disk_zfs_record_size(int fd);

/* Has the effect of pwrite(2), but leaves out the bytes at both ends that the file already has.
 * It may also zero the rest of the last record, but not beyond `unused_end`. All that is a single
 * write. If it returns false, the caller must do a plain write, which gives the error. */
bool disk_zfs_write(int fd, size_t record_size, const void *p, size_t n, uint64_t offset,
                    uint64_t unused_end);
