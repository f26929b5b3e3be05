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

struct unshared {
        uint64_t first_epoch; /* UINT64_MAX: there is none */
        struct position last;
};

/* The marks of `of` after `shared` and up to that epoch that `other` lacks. */
static struct unshared find_unshared(const struct lineage *of, const struct lineage *other,
                                     struct position shared, uint64_t last_epoch) {
        struct unshared u = {.first_epoch = UINT64_MAX};

        for (const struct lineage_mark *m = of->marks; m < of->marks + of->n; m++) {
                if (position_cmp(position_of(m), shared) <= 0 || m->last.epoch > last_epoch ||
                    !lacks(other, m))
                        continue;
                u.first_epoch = MIN_OF(u.first_epoch, m->last.epoch);
                u.last = position_of(m);
        }
        return u;
}

/* Both sides were in the epoch of their last shared change together. So there, the operations of
 * one are the beginning of those of the other. A later epoch may be one of each side. */
bool history_fork_find(const struct lineage *own, const struct lineage *surviving,
                       struct position end, struct history_fork *ret) {
        const struct position shared =
                later_of(last_shared(own, surviving), last_shared(surviving, own));
        const struct unshared ours = find_unshared(own, surviving, shared, end.epoch);
        const struct unshared theirs = find_unshared(surviving, own, shared, end.epoch);
        const uint64_t epoch =
                MIN_OF(ours.first_epoch, MAX_OF(theirs.first_epoch, shared.epoch + 1));

        *ret = (struct history_fork){.after = later_of(shared, (struct position){epoch, 0}),
                                     .last = end,
                                     .survivor = later_of(shared, theirs.last)};
        return position_cmp(ret->after, end) < 0;
}

bool history_fork_has(const struct history_fork *f, struct position pos) {
        return position_cmp(f->after, pos) < 0 && position_cmp(pos, f->last) <= 0;
}

/* Sequences ascend over all epochs. So the surviving side has no position with a later epoch and a
 * lower sequence than one of its changes. */
bool history_fork_is_ambiguous(const struct history_fork *f, struct position pos) {
        return history_fork_has(f, pos) &&
               (pos.epoch <= f->survivor.epoch || pos.seq >= f->survivor.seq);
}
