/* paths.h: which paths of the tree belong to a service, and names for what they hold.
 *
 * A *state* is a digest of types, contents, modes, owners and xattrs: equal states need no reload.
 * A *change* is a digest of inode numbers and change times. It is cheap to compute, is the same on
 * all nodes, and differs when a file is written a second time. Neither compares clocks.
 * Main thread only. */
#pragma once

#include "rollout/definition.h"

#include <jansson.h>

#define STATE_TEXT 17 /* hexadecimal, with the NUL */

/* Resolves the definition's paths to a JSON array of paths of the tree, none below another. A
 * symlink of the tree that lies on the way is one of them, and so is what links below a path with a
 * target lead to. Returns NULL, or a problem to g_free;
 * *ret then has the other paths. `mountpoint` is resolved. */
char *paths_resolve(const struct definition *d, const char *mountpoint, json_t **ret);
json_t *paths_linked(const struct definition *d, const char *mountpoint); /* as an object's keys */
/* A bit for each of `paths` that a revert must leave alone: the definition does not name it, and no
 * link of the last good state led to it; or only another user's link leads there (mounted/links.h).
 * `good_links` is from paths_linked. */
json_int_t paths_spared(const struct definition *d, const char *mountpoint, const json_t *paths,
                        const json_t *good_links);
bool paths_overlap(const json_t *paths, const char *path); /* it is at, above or below one */
/* Whether a component of `relative`, a name or a path below one of a service's paths, is .git or an
 * editor's swap, lock or backup file. These start no rollout, and are not installed or reverted. */
bool paths_ignore(const char *relative);

/* `root` is the mount. A missing path is no error. After an error, ret is "". */
errint_t paths_change(int root, const json_t *paths, char ret[STATE_TEXT]);
/* With the ignored names, as version 0.3.0 computes it. */
errint_t paths_unfiltered_change(int root, const json_t *paths, char ret[STATE_TEXT]);
errint_t paths_state(int root, const json_t *paths, char ret[STATE_TEXT]);
