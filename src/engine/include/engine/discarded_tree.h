/* discarded_tree.h: backups of the trees that a node has given up after a split, in the directory
 * PATH-discarded. Conflict records have single paths; only a backup shows how they fitted together.
 *
 * A file is named after the position and digest of its tree, so saving that again writes nothing.
 * The newest DISCARDED_TREES_KEPT stay.
 *
 * The records hold every lost change, so a backup must never keep a node out of the cluster. It is
 * written after them, may fail, and is removed again if the surviving tree needs its room. */
#pragma once

#include "core/state.h"

#define DISCARDED_SUFFIX     "-discarded"
#define DISCARDED_TREES_KEPT 3u

struct shared_state;

/* On the store's thread. Takes the state's lock. Saves nothing if the state has left `pos`, since
 * that takeover was abandoned. */
errint_t discarded_tree_save(const char *db, struct shared_state *state, struct position pos);
/* On the store's thread. Returns whether there was a backup of that position. */
bool discarded_tree_remove(const char *db, struct position pos);
/* Any thread. The path of the newest backup, which the caller frees; NULL if there is none. */
char *discarded_tree_newest(const char *db);
