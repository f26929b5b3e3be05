/* lock_range.c: byte ranges of one owner, as fcntl(2) has them: a new one replaces what it covers, ranges of one kind that touch become
 * one, an unlock cuts. Ranges of an owner never overlap. */
#include "lock_internal.h"

static bool overlaps(const struct claim *a, const struct claim *b) {
        return a->start <= b->end && b->start <= a->end;
}

static bool touches(const struct claim *a, const struct claim *b) {
        return overlaps(a, b) || (a->end != UINT64_MAX && a->end + 1 == b->start) || (b->end != UINT64_MAX && b->end + 1 == a->start);
}

/* Is nothing from x on concerned any more? Held ranges come in order of their beginning, flocks behind them. */
static bool beyond(const struct claim *x, const struct claim *c) {
        return x->flock || (c->end != UINT64_MAX && x->start > c->end + 1);
}

/* What becomes of x, a range of the same owner. */
enum fate { STAYS, JOINS /* it and the new one become one */, CUT };
static enum fate fate_of(const struct claim *x, const struct claim *c, bool unlock) {
        if (!unlock && x->write == c->write)
                return touches(x, c) ? JOINS : STAYS;
        return overlaps(x, c) ? CUT : STAYS;
}

size_t range_growth(const struct place *p, const struct claim *c, bool unlock) {
        size_t growth = unlock ? 0 : 1;
        for (size_t i = 0; i < p->held.n; i++) {
                const struct claim *x = &p->held.items[i];
                if (beyond(x, c))
                        break;
                if (!owner_equal(&x->owner, &c->owner))
                        continue;
                switch (fate_of(x, c, unlock)) {
                case STAYS:
                        break;
                case JOINS:
                        growth--;
                        break;
                case CUT:
                        growth += (size_t)(x->start < c->start) + (size_t)(x->end > c->end) - 1;
                        break;
                }
        }
        return growth;
}

bool range_set(struct locks *l, struct place *p, const struct claim *c, bool unlock) {
        struct claim whole = *c, rest[2]; /* what is cut lies at the two ends */
        size_t n_rest = 0;
        bool changed = !unlock;
        for (size_t i = 0; i < p->held.n;) {
                struct claim x = p->held.items[i];
                if (beyond(&x, c))
                        break;
                enum fate fate = owner_equal(&x.owner, &c->owner) ? fate_of(&x, c, unlock) : STAYS;
                if (fate == STAYS) {
                        i++;
                        continue;
                }
                changed = true;
                claim_drop(l, p, i);
                if (fate == JOINS) {
                        whole.start = MIN_OF(whole.start, x.start);
                        whole.end = MAX_OF(whole.end, x.end);
                        continue;
                }
                if (x.start < c->start) {
                        PRE(n_rest < ARRAY_LEN(rest));
                        rest[n_rest] = x;
                        rest[n_rest++].end = c->start - 1;
                }
                if (x.end > c->end) {
                        PRE(n_rest < ARRAY_LEN(rest));
                        rest[n_rest] = x;
                        rest[n_rest++].start = c->end + 1;
                }
        }
        for (size_t i = 0; i < n_rest; i++)
                claim_hold(l, p, &rest[i]);
        if (!unlock)
                claim_hold(l, p, &whole);
        return changed;
}
