/* ranking.h: which of several backups is the better one. No I/O.
 *
 * Within a tree the position decides, since a node can be cut off and a clock can be wrong. Between
 * trees, and between backups that name none, positions mean nothing, and only the clock is left. */
#pragma once

#include "repo/backups.h"

#define FUTURE_TOLERANCE_S 300

/* Sets the marks. backups: oldest first. now: seconds since 1970. */
void backups_mark(GArray *backups, int64_t now);
/* Their places in the list, best first; those of one tree are adjacent. Free it. */
size_t *backups_rank(GArray *backups);
/* Whether their positions allow that b continues `earlier`, of the same named tree. The sequence
 * number goes on across epochs, so neither part of a position falls within one history. */
bool backup_may_follow(const struct backup *b, const struct backup *earlier);
/* Whether b may be wanted although `better`, of the same tree and list, outranks it: it has a later
 * date, `better` cannot follow it or, if they name no tree, `better` looks like a new start after
 * the loss of a database. */
bool backup_contests(const struct backup *b, const struct backup *better);
const char *backup_mark_name(enum backup_mark mark);
const char *backup_mark_meaning(enum backup_mark mark);

/* A backup that names no tree matches only others that name none. */
static inline bool backup_same_tree(const struct backup *a, const struct backup *b) {
        return a->info.tree == b->info.tree;
}
/* Names the backups that one host made of one tree. g_free it. */
char *backup_series(const struct backup *b);
