/* read_set.h (private to plan): all that a plan has read, and which changes of others void it.
 *
 * A path that was read gets a condition in the transaction, as far as that has room. No condition
 * can say that a directory has no further names, so these and the remaining paths are looked for
 * among the overlapping changes. Main thread only. */
#pragma once

#include "core/txn.h"
#include "overlap.h"

#include <glib.h>

typedef bool (*path_test_fn)(void *ctx, const char *path, bool is_directory);

struct read_set;
/* With `times`, the plan also depends on mtimes, which no condition covers. */
struct read_set *read_set_new(bool times);
void read_set_free(struct read_set *s);

void read_set_add(struct read_set *s, const char *path, const struct txn_node *now);
bool read_set_has(const struct read_set *s, const char *path);

/* A subtree in which the plan also depends on the paths that it has not read. */
struct subtree {
        const char *top;
        bool pruned;          /* it takes them to be absent; otherwise, to be unchanged */
        path_test_fn ignores; /* these, and what is below them, do not count; may be NULL */
        void *ctx;
};
void read_set_cover(struct read_set *s, struct subtree subtree);

/* `entries`: struct txn_entry, sorted, each with its condition. Adds TXN_CHECK entries for the
 * other paths while one transaction has room; they borrow from the set. Call it once. */
void read_set_add_checks(const struct cli *cli, struct read_set *s, GArray *entries);
bool read_set_needs_overlap(const struct read_set *s); /* the conditions do not suffice */

enum suspicion {
        SUSPECT_CERTAIN,  /* changes that void the plan, and that no condition will notice */
        SUSPECT_POSSIBLE, /* also those that may have set only times */
        SUSPECT_ALL,      /* also those of paths that have a condition */
};
/* A path with such a change, or NULL. */
const char *read_set_find_change(const struct read_set *s, const struct overlap *overlap,
                                 enum suspicion suspicion);
