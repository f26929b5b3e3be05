/* history_fork.c: finds the positions that a takeover discards; see store/history.h. Pure. */
#include "store/history.h"

static struct position position_of(const struct lineage_mark *m) {
        return (struct position){m->last.epoch, m->last.seq};
}

static struct position later_of(struct position a, struct position b) {
        return position_cmp(a, b) > 0 ? a : b;
}

/* A lineage that began with a copy says nothing against what came before it. One that has dropped
 * marks may have dropped those of the split. */
static bool lacks(const struct lineage *l, const struct lineage_mark *m) {
        const enum lineage_answer answer = lineage_lookup(l, &m->last);

        return answer == LINEAGE_LACKS || (answer == LINEAGE_UNKNOWN && l->n == LINEAGE_MARKS_MAX);
}

/* The newest mark of `of` that `other` has too. */
static struct position last_shared(const struct lineage *of, const struct lineage *other) {
        for (size_t i = of->n; i-- > 0;)
                if (lineage_lookup(other, &of->marks[i].last) == LINEAGE_HAS)
                        return position_of(&of->marks[i]);
        return (struct position){};
}

/* The epoch of the first mark of `of` after `shared` that `other` lacks; else UINT64_MAX. */
static uint64_t first_unshared(const struct lineage *of, const struct lineage *other,
                               struct position shared) {
        uint64_t epoch = UINT64_MAX;

        for (const struct lineage_mark *m = of->marks; m < of->marks + of->n; m++)
                if (position_cmp(position_of(m), shared) > 0 && lacks(other, m))
                        epoch = MIN_OF(epoch, m->last.epoch);
        return epoch;
}

/* Both sides were in the epoch of their last shared change together. So there, the operations of
 * one are the beginning of those of the other. A later epoch may be one of each side. */
bool history_fork_find(const struct lineage *own, const struct lineage *surviving,
                       struct position end, struct history_fork *ret) {
        const struct position shared =
                later_of(last_shared(own, surviving), last_shared(surviving, own));
        const uint64_t ours = first_unshared(own, surviving, shared);
        const uint64_t theirs = first_unshared(surviving, own, shared);
        const uint64_t epoch = MIN_OF(ours, MAX_OF(theirs, shared.epoch + 1));

        *ret = (struct history_fork){.after = later_of(shared, (struct position){epoch, 0}),
                                     .last = end};
        return position_cmp(ret->after, end) < 0;
}

bool history_fork_has(const struct history_fork *f, struct position pos) {
        return position_cmp(f->after, pos) < 0 && position_cmp(pos, f->last) <= 0;
}
