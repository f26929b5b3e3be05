/* lock_filter.h (private to cli): tells which paths of a restore would be lock directories in the
 * daemon's tree. Creating one would take the lock for a holder that does not exist. Main thread. */
#pragma once

#include "cli.h"

/* NULL unless the directory, which may be missing, is in a tree with lock rules. */
struct lock_filter *lock_filter_new(const struct cli *cli, const char *directory);
void lock_filter_free(struct lock_filter *f);
DEFINE_FREEP(lock_filter_free, struct lock_filter)
/* Whether "/a/b" below that directory is a lock directory or lies in one. Says so the first time.
 */
bool lock_filter_skips(void *filter, const char *path, bool is_directory);
/* The same without a message. */
bool lock_filter_covers(const struct lock_filter *f, const char *path, bool is_directory);
