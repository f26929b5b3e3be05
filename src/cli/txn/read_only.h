/* read_only.h: a read-only mount also stops the commands that write through the daemon's socket,
 * where the kernel cannot refuse them. Main thread only. */
#pragma once

#include "cli.h"

/* Whether the path, or the nearest directory above it that exists, is on a read-only mount. A
 * symlink in its last component is not followed. */
bool read_only_at(const char *path);
struct cli_problem read_only_problem(const char *path);

/* For the parts of a writable subtree that are bound read-only to their own place. */
struct read_only;
/* `given` is the tree's path that the user gave, or NULL. If that is read-only below `root`, it was
 * reached through a writable mount elsewhere, and nothing is refused. */
struct read_only *read_only_new(int root, const char *given);
void read_only_free(struct read_only *r);
DEFINE_FREEP(read_only_free, struct read_only)
/* A problem if that path of the tree is read-only. */
struct cli_problem read_only_try(struct read_only *r, const char *path);
