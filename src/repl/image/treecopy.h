/* treecopy.h (private to repl): a copy of the tree that is made in portions while the tree changes.
 *
 * A walk copies inodes and names as it finds them, so its result belongs to no position. Beside it,
 * each operation leaves the new state of the inodes and names that it touched. Whatever was not
 * touched is the same at every position since the beginning. So the walk, overlaid with these
 * patches, is the tree at the moment when the walk ends.
 *
 * No call does more work than its budget, or its operation's changes, plus one inode or name.
 * Budgets count bytes of records. Pure; the caller serializes all calls. */
#pragma once

#include "catchup/transfer.h"

static inline void budget_spend(uint64_t *budget, uint64_t bytes) {
        *budget -= MIN_OF(bytes, *budget);
}

struct treecopy;
struct treecopy *treecopy_new(const struct tree *t, enum fingerprint_kind kind);
void treecopy_free(struct treecopy *s);

/* Walks on. True: there is more to walk. Until then, every change must be recorded. */
bool treecopy_walk(struct treecopy *s, const struct tree *t, uint64_t *budget);
void treecopy_record(struct treecopy *s, const struct tree *t, const struct change_set *changes);

/* After the walk; needs no tree. Hands over the inodes in order of number, without hashes, and with
 * zeros for the digest of their content. False: the budget is used up, or else none is left. */
bool treecopy_next(struct treecopy *s, uint64_t *budget, struct capture_inode *ret);
errint_t treecopy_error(const struct treecopy *s); /* sticky; the copy is incomplete */
