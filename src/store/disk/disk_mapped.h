/* disk_mapped.h (private to store): writes a slowly growing log through a mapping.
 *
 * Every write(2) changes the file's mtime, and ext4 commits that to its journal within five
 * seconds, which costs 12 KiB. A mapped page changes the mtime only when it becomes dirty. So where
 * flushes are rare, a write dirties the next pages too, and the following ones cost no commit. The
 * bytes are in the page cache either way, and survive the process.
 *
 * Backups go by the mtime, so after such writes it is set at the next flush, at the close, or after
 * DISK_MAPPED_LAG_MS. That is longer than the kernel leaves a page dirty by default, so while
 * writes go on, one of them usually changes the mtime first.
 *
 * Only the kernel touches the mapping. A full disk, a read error or a truncated file therefore
 * raises no SIGBUS: the call returns false, and the caller uses write(2).
 *
 * Any thread. Times are monotonic. */
#pragma once

#include "base/base.h"

#define DISK_MAPPED_RARE_MS 10000u /* flushes are rare if a write has waited this long for one */
#define DISK_MAPPED_LAG_MS  45000u /* the longest that the mtime is behind a write */

struct disk_mapped;
/* Borrows fd, whose size must stay as it is. NULL if pages are larger than the log's. */
struct disk_mapped *disk_mapped_new(int fd);
void disk_mapped_free(struct disk_mapped *m);

/* Whole pages. Those up to `unused_end` hold nothing, so they may be written back unchanged.
 * False: it is not worth it, or has failed. */
bool disk_mapped_write(struct disk_mapped *m, const void *p, size_t n, uint64_t offset,
                       uint64_t unused_end, uint64_t now_ms);
/* Call it before each flush. */
void disk_mapped_flushing(struct disk_mapped *m, uint64_t now_ms);
