/* changed_since.h: whether a path or a setting was changed after a position.
 *
 * The answer comes from the lineage, so it depends on no clock, and it counts a write of the same
 * bytes. A directory does not change with its entries, nor a file with its link count.
 *
 * The lineage knows the order of changes within an epoch only in part. Those that precede the
 * position in its own epoch may therefore count too. A file that was both created and removed
 * within one epoch is not seen. Pure. */
#pragma once

#include "core/state.h"

/* The control command `changed-since` answers with these values. */
enum changed_since {
        SINCE_UNCHANGED = 1,
        SINCE_CHANGED = 2,
        SINCE_UNTRACKED = 3, /* unknown, but a change would have made a version (core/versions.h) */
        SINCE_UNKNOWN = 4,
};

/* `path` is "/a/b", or the name of a setting. */
enum changed_since changed_since(const struct state *s, const char *path, struct position since);
