/* home_readers.h (private to store): the database's file, as other programs see it.
 *
 * Threads: as in home.h. */
#pragma once

#include "home.h"
#include "vfs.h"

struct disk_file *home_file(struct home *h); /* borrowed; nullptr while the home is frozen */
void home_guard(struct home *h, const struct vfs_guard *guard);
/* A whole transaction that changes only the row of meta. That tears no reader, so it passes the
 * guard. */
errint_t home_commit_meta(struct home *h, const struct home_meta *meta);
/* home_close, except that the file stays open and locked. It may return nullptr. */
struct disk_file *home_close_but_file(struct home *h);
