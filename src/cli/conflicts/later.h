/* later.h: finds out whether the path of an open record has changed since the record was made.
 *
 * A record has a base (core/discarded.h): the position of the surviving tree at that moment. The
 * daemon tells from its lineage what has changed after a position, and the history adds files that
 * came and went. For a failed request, the changes that the others made while this node was cut off
 * are later too. Records up to version 0.4.0 have no base, so it is looked up in the history.
 *
 * The answers are as recent as this node's tree. Prints nothing. Main thread only. */
#pragma once

#include "apply.h"
#include "print.h"

struct later;
/* Borrows both. The target's mount is open. */
struct later *later_new(const struct apply_target *target, const struct conflict_dir *dir);
void later_free(struct later *l);
DEFINE_FREEP(later_free, struct later)

struct later_look {
        enum later_change change;
        bool is_in_tree;      /* the path has the saved state already */
        struct hash128 state; /* later_state of what the answer is about */
};
struct hash128 later_state(const struct discarded_item *x);

/* A path that has the saved state already counts as unchanged: applying it replaces nothing.
 * *ret_seen is the state that the answer is about, for conflict_item_done; zeros if unreadable. */
struct later_look later_look(struct later *l, const struct stored_conflict *s,
                             struct discarded_item *ret_seen);
enum later_change later_of_row(struct later *l, const struct conflict_row *row);
