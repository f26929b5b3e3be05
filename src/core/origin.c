/* origin.c: see core/origin.h. */
#include "core/origin.h"

#define BOUND_SINCE_US INT64_C(1735689600000000) /* 2025-01-01 */
#define BOUND_STEP_US  10                        /* no tree keeps up one operation per step */
#define BOUND_MAX      (INT64_C(1) << 52)        /* readers of JSON count exactly up to 2^53 */

void origin_begin_import(struct state *s, uint64_t pmxcfs_version) {
        s->pos = ORIGIN_IMPORTED;
        s->history = hash128_add(tree_digest(s->tree), (struct hash128){.lo = pmxcfs_version});
        state_restore_lineage(s, NULL, 0);
}

bool origin_is_import(const struct state *s, uint64_t *ret_version) {
        const struct hash128 rest = hash128_sub(s->history, tree_digest(s->tree));

        if (s->pos.epoch != ORIGIN_IMPORTED.epoch || rest.hi != 0)
                return false;
        *ret_version = rest.lo;
        return true;
}

bool origin_was_served(const struct state *s, uint64_t adopted) {
        uint64_t version = 0;

        if (origin_is_import(s, &version))
                return adopted > ORIGIN_IMPORTED.epoch;
        return adopted > 0 || s->pos.seq > 1;
}

uint64_t origin_seq_bound(int64_t now_us) {
        if (now_us < BOUND_SINCE_US)
                return 0;
        return (uint64_t)MIN_OF((now_us - BOUND_SINCE_US) / BOUND_STEP_US, BOUND_MAX);
}

void origin_overtake(struct state *s, uint64_t min_seq) {
        s->pos.seq = MAX_OF(s->pos.seq, min_seq);
        locks_free(s->locks);
        s->locks = locks_new();
}
