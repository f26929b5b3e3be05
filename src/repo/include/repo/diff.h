/* diff.h: what changed between two snapshots, by path. */
#pragma once

#include "repo/snapshot.h"

enum diff_change { DIFF_ADDED, DIFF_REMOVED, DIFF_TYPE, DIFF_CONTENT, DIFF_METADATA, DIFF_KINDS };

/* In byte order of the paths. Metadata is mode, owner and extended attributes; except for a
 * directory, also the time of modification and the number of links. Both snapshots must have all
 * their metadata. */
typedef void (*diff_fn)(void *ctx, enum diff_change change, const char *path, bool is_directory);
void snapshot_diff(const struct snapshot *from, const struct snapshot *to, diff_fn fn, void *ctx);
