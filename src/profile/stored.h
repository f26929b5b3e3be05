/* stored.h: finds and reads regular files of the tree by path. Pure; the caller locks the tree. */
#pragma once

#include "core/tree.h"

/* A path from the root; slashes may lead or repeat. Returns false for anything but a regular file,
 * and for a path through a symlink, "." or "..". */
bool stored_find(const struct tree *t, const char *path, struct attr *ret);
/* Whether the file differs from `last`, which is then updated. An absent file is all zeros. */
bool stored_changed(const struct tree *t, const char *path, struct attr *last);
/* Appends the content. -ENOENT as above. */
errint_t stored_read(const struct tree *t, const char *path, struct enc *out);
void stored_append(const struct blob *content, struct enc *out);
/* Why the tree's corosync.conf does not count (rollout_doubt); NULL if it does, or is absent. */
const char *stored_corosync_doubt(const struct tree *t);
/* At or below priv, or the priv of a node. */
bool stored_is_private(const char *path);
