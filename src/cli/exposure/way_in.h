/* way_in.h: what lets a user go on changing the tree through a path that is no longer that user's.
 * Taking a directory back removes these (core/hand_over.h), and an older copy still has them.
 * Pure, any thread. */
#pragma once

#include "core/txn.h"

/* For a path that a rule takes from its owner at the origin. Returns the way in that `after` adds
 * to `before`, in words; NULL if there is none. A symlink is one only if way_in_leads_outside. */
const char *way_in_find(const struct txn_node *before, const struct txn_node *after,
                        const struct txn_node *origin);

/* The paths as they will be after a change. They are "/a/b", below `directory`. */
struct way_in_tree {
        const char *directory; /* "": unknown */
        /* To g_free. NULL: it is no symlink; "": its target is unknown. */
        char *(*target_of)(void *ctx, const char *path);
        /* The user from whom a rule takes that directory, or 0. */
        uint32_t (*taken_from)(void *ctx, const char *directory);
        void *ctx;
};
/* Whether a symlink can lead out of its own directory and those that are taken from its user. */
bool way_in_leads_outside(const struct way_in_tree *tree, const char *link, uint32_t uid);
