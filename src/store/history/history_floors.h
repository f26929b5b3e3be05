/* history_floors.h (private to store): which paths have lost versions. Pure.
 *
 * Even a listing of the newest few versions names all of those paths. This set spares it a pass
 * over the other rows. It exists only in memory, and may have more paths than it needs, so a
 * transaction that fails does no harm. It is unknown after a start, and once it has grown too
 * large; a reader then fills it again. The caller holds home_lock. */
#pragma once

#include "history_db.h"

/* All zeros is an unknown set. */
struct history_floors {
        GHashTable *paths; /* -> the number of the transaction that added it */
        unsigned transaction;
};
void history_floors_done(struct history_floors *f);
void history_floors_set_empty(struct history_floors *f);
/* Reads the rows of all paths. The set stays unknown if too many of them have a floor. */
errint_t history_floors_load(struct history_floors *f, struct home *home,
                             struct history_entry *scratch);

void history_floors_begin(struct history_floors *f); /* a transaction */
void history_floors_note_put(struct history_floors *f, const char *path,
                             const struct history_entry *x);
void history_floors_note_delete(struct history_floors *f, const char *path);

/* Appends copies, for free(3), of the paths at or below `top`. False: the set is unknown. */
bool history_floors_list(const struct history_floors *f, const char *top, GPtrArray *paths);
