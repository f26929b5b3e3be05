/* overlap.h: what other processes have changed in the tree since a command began to read it.
 *
 * It asks the daemon for the change feed, which has the changes of all nodes in their order. When a
 * transaction has returned, all changes before it are there. Prints nothing. Main thread only. */
#pragma once

#include "cli.h"

struct overlap_change {
        const char *path;
        bool is_directory;
        bool moved;           /* a directory was renamed from it or to it */
        bool created;         /* by the first of its changes */
        bool removed;         /* by the last of them */
        bool only_attributes; /* mode, owner or times; the feed does not say which */
};

struct overlap;
/* If the daemon does not answer, there is a gap. */
struct overlap *overlap_new(const struct cli *cli);
void overlap_free(struct overlap *o);

/* Takes in the changes up to now. */
void overlap_update(struct overlap *o);
/* Likewise, but not those after the last change that this process has made since the previous
 * update, if it has made any. */
void overlap_update_to_own(struct overlap *o);
/* The position of the first change that this process has made since the last update; g_free it.
 * NULL if the feed shows none. */
char *overlap_own_position(const struct overlap *o);
const char *overlap_position(const struct overlap *o); /* of the last update; "": unknown */
bool overlap_is_own(const struct overlap *o, uint64_t node, uint64_t pid); /* this process */

bool overlap_has_gap(const struct overlap *o); /* some changes are unknown */
/* The first changed path that matches, valid as long as `o`; else NULL. */
const char *overlap_find(const struct overlap *o,
                         bool (*matches)(const void *ctx, const struct overlap_change *change),
                         const void *ctx);
