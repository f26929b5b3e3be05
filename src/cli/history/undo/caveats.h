/* caveats.h: what keeps the undo of one change from being exact, however that change was chosen:
 * versions that are gone, and work beside the user's path. Main thread only. */
#pragma once

#include "history/list/recent.h"

/* Whether an option, a number or its job selects the change, so that there may be later ones. */
bool caveats_is_chosen(const struct recent *r);
/* Whether the row comes after a chosen change. Its undo has to judge those separately. */
bool caveats_is_afterwards(const struct recent *r, const struct user_change *c,
                           const struct row *row);

/* A version that is gone may be part of the change, or later than it. This adds its path to those
 * of the change, so that the revert finds it missing. */
void caveats_add_missing(const struct recent *r, struct user_change *c);
/* Whether pruning has taken steps out of the change, which may have been somebody else's. */
bool caveats_spans_gap(const struct recent *r, const struct user_change *c);
/* Whether the last version before the change is gone, and so may have been part of it. */
bool caveats_follows_pruned(const struct recent *r, const struct user_change *c);
/* Prints what pruning, or a process that the daemon could not see, leaves uncertain. */
void caveats_print_unseen(const struct user_change *c, FILE *out);
void caveats_print_pruned(const struct recent *r, const struct user_change *c, FILE *out);

/* Renaming a directory above the user's path back would undo the change's other work in it too.
 * Returns a path of that work, or NULL. */
const char *caveats_find_beside(const struct recent *r, const struct user_change *c,
                                const char **ret_above);
/* These return an exit status, after printing one line if it is not 0. */
int caveats_refuse_wider(const struct recent *r, const struct user_change *c);
int caveats_refuse_offline(const struct recent *r, const struct user_change *c);
