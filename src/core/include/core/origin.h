/* origin.h: states that no daemon has made: imported from pmxcfs, or restored from a backup. Pure.
 *
 * Lease tokens are sequence numbers, and the old cluster went on after the backup. Only the clock
 * bounds how far it got. So before a restored state grants a lease, it *overtakes* that cluster:
 * its sequence leaps to a bound that follows from the time. A restore itself does not do that,
 * since its result has the backup's digest and may join the old cluster. */
#pragma once

#include "core/state.h"

#define ORIGIN_IMPORTED ((struct position){.epoch = 1, .seq = 1})

/* Begins the history of an imported tree. The history is the tree's digest plus pmxcfs's change
 * counter, so the counter can be read back until the first operation. */
void origin_begin_import(struct state *s, uint64_t pmxcfs_version);
/* False unless `s` is an import without further operations. *ret_version is 0 if it is unknown. */
bool origin_is_import(const struct state *s, uint64_t *ret_version);

/* Whether a daemon has served this state, which is stored with the epoch `adopted`. */
bool origin_was_served(const struct state *s, uint64_t adopted);
/* A sequence that no tree has reached at this time, in microseconds since 1970. */
uint64_t origin_seq_bound(int64_t now_us);
/* Also drops the locks: their holders are not in the new cluster. Store the whole state next. */
void origin_overtake(struct state *s, uint64_t min_seq);
