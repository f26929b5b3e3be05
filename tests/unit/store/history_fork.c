/* history_fork.c: for all short pairs of sides, no position is answered that both have used for
 * different states, and none is refused that they have in common. */
#include "store/history.h"
#include "unit.h"

#define OPS    4u /* of each side after the parting */
#define SHARED 3u /* operations before it, in epoch 1; the second is a change */

/* What a side does next. The first two stay in the epoch. */
enum move { CHANGES, LOCKS, RESTARTS_AND_CHANGES, RESTARTS_AND_LOCKS, STOPS, MOVES };

struct side {
        struct position at[SHARED + OPS];
        bool has_changed[SHARED + OPS];
        size_t n;
        struct lineage_mark marks[1 + OPS];
        struct lineage lineage;
};

static void add_change(struct side *s, struct position at, uint64_t incarnation) {
        const struct change_id id = {at.epoch, at.seq, incarnation, at.seq};

        if (!lineage_find(&s->lineage, &id))
                s->lineage.n++;
        s->marks[s->lineage.n - 1].last = id;
}

/* A side may go on in epoch 1 only if the other does not. Returns whether it has. */
static bool play(struct side *s, unsigned moves, uint64_t incarnation) {
        bool extends = false;

        *s = (struct side){.at = {{1, 1}, {1, 2}, {1, 3}}, .n = SHARED, .lineage.marks = s->marks};
        add_change(s, s->at[1], 1);
        for (; s->n < SHARED + OPS && moves % MOVES != STOPS; s->n++, moves /= MOVES) {
                const enum move move = moves % MOVES;
                const bool changes = move == CHANGES || move == RESTARTS_AND_CHANGES;
                s->at[s->n] = (struct position){s->at[s->n - 1].epoch + (move > LOCKS), s->n + 1};
                s->has_changed[s->n] = s->has_changed[s->n - 1] || changes;
                extends |= s->at[s->n].epoch == 1;
                if (changes)
                        add_change(s, s->at[s->n], incarnation);
        }
        return extends;
}

static bool is_refused(const struct side *own, const struct side *other, struct position pos) {
        struct history_fork fork;

        return history_fork_find(&own->lineage, &other->lineage, own->at[own->n - 1], &fork) &&
               history_fork_has(&fork, pos);
}

static unsigned check_pair(const struct side *own, const struct side *other) {
        unsigned clashes = 0;

        if (is_refused(own, other, own->at[1]) || (own->n > SHARED && own->at[SHARED].epoch > 1 &&
                                                   is_refused(own, other, own->at[SHARED - 1])))
                ck_abort_msg("a position from before the split is refused");
        for (size_t i = SHARED; i < MIN_OF(own->n, other->n); i++) {
                if (position_cmp(own->at[i], other->at[i]) != 0 ||
                    !(own->has_changed[i] || other->has_changed[i]))
                        continue;
                if (!is_refused(own, other, own->at[i]))
                        ck_abort_msg("both have used %ju.%zu", (uintmax_t)own->at[i].epoch, i + 1);
                clashes++;
        }
        return clashes;
}

START_TEST(a_position_that_both_sides_have_used_is_ambiguous) {
        unsigned games = 1, clashes = 0;
        struct side own, other;

        for (unsigned i = 0; i < OPS; i++)
                games *= MOVES;
        for (unsigned a = 0; a < games; a++) {
                const bool extends = play(&own, a, 2);
                for (unsigned b = 0; b < games; b++)
                        if (!play(&other, b, 3) || !extends)
                                clashes += check_pair(&own, &other);
        }
        ck_assert_uint_gt(clashes, games);
}
END_TEST

START_TEST(a_node_that_was_only_behind_has_no_fork) {
        struct side own, other;
        struct history_fork fork;

        (void)play(&own, STOPS, 2);
        (void)play(&other, CHANGES + MOVES * RESTARTS_AND_CHANGES, 3);
        ck_assert(!history_fork_find(&own.lineage, &other.lineage, own.at[own.n - 1], &fork));
}
END_TEST

START_TEST(a_position_that_only_the_loser_has_used_is_refused_too) {
        struct side own, other;

        (void)play(&own, RESTARTS_AND_LOCKS + MOVES * (RESTARTS_AND_CHANGES + MOVES * STOPS), 2);
        (void)play(&other, RESTARTS_AND_CHANGES, 3);
        ck_assert(is_refused(&own, &other, (struct position){2, 4}));
        ck_assert(is_refused(&own, &other, (struct position){3, 5}));
}
END_TEST

static Suite *history_fork_suite(void) {
        const TTest *tests[] = {a_position_that_both_sides_have_used_is_ambiguous,
                                a_node_that_was_only_behind_has_no_fork,
                                a_position_that_only_the_loser_has_used_is_refused_too};

        return suite_of("store.history_fork", tests, ARRAY_LEN(tests));
}
UNIT_SUITE(history_fork_suite)
