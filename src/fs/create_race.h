/* create_race.h: open(O_CREAT) of a name that another node has created in the meantime.
 *
 * A local filesystem opens the existing file. The kernel takes a reply to CREATE for a new file, so
 * it neither checks permissions nor truncates; both are done here. ESTALE would make the kernel
 * look again, but only once per call. Private to fs. */
#pragma once

#include "fs/fs.h"

/* May `c` open the file `ino` in `dir` with these flags? -EACCES if not; -ESTALE if only the
 * kernel can tell. No lock is held. */
errint_t create_race_permit(struct fs *fs, const struct fs_caller *c, struct fs_reply *r,
                            uint64_t dir, uint64_t ino, int flags);
/* Applies O_TRUNC through the open handle `fh`. */
errint_t create_race_truncate(struct fs *fs, const struct fs_caller *c, uint64_t ino, uint64_t fh);
