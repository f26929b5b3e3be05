/* moved_paths.h: what was below a renamed directory, packed.
 *
 * Each entry stands for two items (core/versions.h): its old path was deleted, and its new path was
 * created. It takes about 35 bytes, plus its xattrs and the part of its path that differs from the
 * previous entry's. The bytes are never stored. Once it is filled, any thread may read it. Pure. */
#pragma once

#include "base/codec.h"
#include "core/versions.h"

struct moved_paths;
/* The directory's old and new path. Neither is within the other. */
struct moved_paths *moved_paths_new(const char *from, const char *to);
void moved_paths_free(struct moved_paths *m);
DEFINE_FREEP(moved_paths_free, struct moved_paths)

/* The longest `below` with which neither path exceeds LIMIT_PATH. */
size_t moved_paths_below_max(const struct moved_paths *m);
/* `below` is relative to the directory, begins with a slash and is not terminated. -ENOMEM. */
errint_t moved_paths_add(struct moved_paths *m, const char *below, size_t len,
                         const struct path_state *was);
size_t moved_paths_count(const struct moved_paths *m);
size_t moved_paths_memory(const struct moved_paths *m); /* in bytes */

/* Calls `fn` for all items of one side, then of the other, and returns its first error. An item is
 * valid during the call, and has no contents, as a rename changes none. */
typedef errint_t (*moved_item_fn)(void *ctx, const struct version_item *n);
errint_t moved_paths_each(const struct moved_paths *m, moved_item_fn fn, void *ctx);
