/* orphans.h: encodes a tree's orphans (tree.h), which no store holds, so that they survive a
 * restart of the daemon. docs/internals/format.md has the layout. Pure; the caller locks as for
 * tree.h. */
#pragma once

#include "core/tree.h"

/* The inode numbers of all orphans, ascending. The caller frees *ret. */
size_t orphans_list(const struct tree *t, uint64_t **ret);
void orphan_encode(const struct tree *t, uint64_t ino, struct enc *e);
/* Adds an orphan to the tree, pinned once. -EBADMSG, also if its number is in use; -ENOMEM. */
errint_t orphan_decode(struct tree *t, struct dec *d, uint64_t *ret_ino);
