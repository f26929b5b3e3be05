/* revert_paths.h: which paths a revert is about, and how they differ from the present.
 *
 * `coterie revert` means all paths at or below the session's. An undo means only those of its
 * change, and the directories above them. */
#pragma once

#include "revert_state.h"

/* A set of paths, for `above`. Unref it. */
GHashTable *revert_directories_above(const struct user_change *c);
/* The states that the revert is to restore, compared with the present. */
int revert_compare(struct revert *r, GTree **ret);
/* Whether the path stays as it is (restoration_keeps). */
bool revert_keeps(void *revert, const char *path, bool is_directory);
/* Whether the request covers the path. */
bool revert_is_meant(const void *revert, const char *path);
/* Whether somebody else may change the path while the revert runs. */
bool revert_ignores(void *revert, const char *path, bool is_directory);
/* The user has agreed to undo one change, and not one that came while the question was open. */
int revert_check_unchanged(const struct revert *r);
