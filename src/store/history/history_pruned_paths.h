/* history_pruned_paths.h (private to store): which paths have lost versions. Pure.
 *
 * Even a listing of the newest few versions names all of those paths. This set saves it a pass
 * over the other rows. It exists only in memory, and may have more paths than it needs. It is
 * unknown after a start, once it has grown too large, and after a failed transaction that took
 * paths from it; a reader then fills it again. The caller holds home_lock. */
#pragma once

#include "history_db.h"

/* All zeros is an unknown set. */
struct pruned_paths {
        GHashTable *paths;
        bool lacks_uncommitted; /* paths whose rows come back unless the transaction commits */
};
void pruned_paths_done(struct pruned_paths *f);
void pruned_paths_set_empty(struct pruned_paths *f);
/* Reads the rows of all paths. The set stays unknown if too many of them have a floor. */
errint_t pruned_paths_load(struct pruned_paths *f, struct home *home,
                           struct history_entry *scratch);

/* Call this before a transaction or a search, since the last transaction may have failed. */
void pruned_paths_settle(struct pruned_paths *f);
void pruned_paths_note_put(struct pruned_paths *f, const char *path, const struct history_entry *x);
void pruned_paths_note_delete(struct pruned_paths *f, const char *path);
void pruned_paths_note_drop(struct pruned_paths *f); /* of all rows */
void pruned_paths_committed(struct pruned_paths *f);

/* Appends copies, for free(3), of the paths at or below `top`. False: the set is unknown. */
bool pruned_paths_list(const struct pruned_paths *f, const char *top, GPtrArray *paths);
