/* ranges.h: sets of locked or allocated byte ranges, each a GArray of struct range in no particular
 * order.
 *
 * Private to fs. The caller protects the arrays. */
#pragma once

#include "base/codec.h"

#include <glib.h>

struct range {
        uint64_t start, end; /* inclusive */
        bool exclusive;
};

#define RANGE_WHOLE_FILE ((struct range){0, INT64_MAX, true})

static inline struct range range_at(const GArray *ranges, guint i) {
        return g_array_index(ranges, struct range, i);
}

static inline bool range_overlaps(struct range a, struct range b) {
        return a.start <= b.end && b.start <= a.end;
}

void ranges_append(GArray *ranges, struct range r); /* even if it overlaps others */
/* Replaces what it overlaps. Joins neighbours as the lock table does, so that the table's limits
 * bound the array. */
void ranges_insert(GArray *ranges, struct range added);
void ranges_subtract(GArray *ranges, struct range cut);
/* Subtracts from range i alone. The ranges below i keep their places. */
void ranges_subtract_at(GArray *ranges, guint i, struct range cut);

/* For a successor daemon. */
void ranges_save(const GArray *ranges, struct enc *e);
void ranges_load(GArray *ranges, struct dec *d); /* replaces the set */
