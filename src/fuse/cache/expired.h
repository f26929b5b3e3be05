/* expired.h: invalidates inodes in the kernel, and leaves out what would expire attributes twice.
 *
 * Each invalidation also makes the kernel discard the size from a GETATTR or a short READ that is
 * under way. The read(2) that asked then goes by the old size: after a truncation on another node,
 * it returns zeros from beyond the end. So attributes that have expired, and that the kernel has
 * not been given since, are not invalidated again. It will ask for them anyway.
 *
 * Only recent inodes are remembered. For any other, the invalidation is sent.
 *
 * Private to src/fuse. Any thread; its lock comes before that of hold.h. */
#pragma once

#include "edge.h"

struct expired;
struct expired *expired_new(struct fuse_edge *e);
void expired_free(struct expired *x);

/* Arguments and errors are those of notify_send_inode. */
errint_t expired_invalidate(struct expired *x, uint64_t ino, int64_t offset, int64_t length);
/* The kernel may cache the inode's attributes or ACLs again. Never waits.
 *
 * Call it before the reply. The kernel discards a reply to GETATTR, GETXATTR or a lookup that an
 * invalidation has overtaken, but keeps others, so call it again after those. */
void expired_answered(struct expired *x, uint64_t ino);
