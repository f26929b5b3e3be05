/* Which backup is the better one, and that pruning keeps it. */
#include "unit.h"

#include "repo/prune.h"
#include "repo/ranking.h"

#define DAY INT64_C(86400)
#define NOW (20000 * DAY)
#define N   40

struct made {
        uint64_t tree, adopted, seq;
        int64_t day; /* from now */
        bool stale, empty;
        unsigned marks; /* expected */
};

static void add(GArray *backups, const struct made *m) {
        struct backup b = {.info = {.time.sec = NOW + m->day * DAY,
                                    .pos = {1, m->seq},
                                    .inodes = m->empty ? 1 : 5,
                                    .tree = m->tree,
                                    .adopted = m->adopted,
                                    .stale = m->stale}};
        (void)g_array_append_vals(backups, &b, 1);
}

START_TEST(the_better_of_two_is_first_and_stays) {
        enum {
                S = 1 << MARK_STALE,
                B = 1 << MARK_BEHIND,
                E = 1 << MARK_EMPTY,
                F = 1 << MARK_FUTURE
        };
        static const struct {
                struct made older, newer;
                size_t best;
                bool both_stay;
        } cases[] = {
                {{7, 1, 5, -2, 0, 0, 0}, {7, 1, 9, -1, 0, 0, 0}, 1, false},
                {{7, 1, 9, -2, 0, 0, 0}, {7, 1, 5, -1, 1, 0, S | B}, 0, true},
                {{7, 2, 5, -2, 0, 0, 0}, {7, 1, 9, -1, 1, 0, S | B}, 0, true}, /* discarded */
                {{7, 1, 5, -2, 0, 0, 0}, {7, 1, 9, -1, 1, 0, S}, 1, true},     /* the last node */
                {{7, 1, 9, -2, 0, 0, 0}, {7, 1, 5, -1, 0, 0, B}, 0, true},     /* rolled back */
                {{7, 1, 9, -2, 0, 0, 0}, {7, 1, 5, 400, 0, 0, F}, 0, true},
                {{7, 1, 5, -2, 0, 0, 0}, {7, 1, 9, 400, 0, 0, F}, 1, true},
                {{7, 1, 5, -2, 0, 0, 0}, {7, 1, 9, -1, 0, 1, 0}, 1, false}, /* files deleted */
                {{7, 1, 5, -2, 0, 0, 0}, {8, 1, 9, -1, 0, 1, E}, 0, true},
                {{7, 1, 9, -2, 0, 0, 0}, {8, 1, 5, -1, 0, 0, 0}, 1, true},
                {{7, 1, 5, -2, 0, 0, 0}, {8, 1, 9, -1, 1, 0, S}, 0, true},
                {{0, 0, 9, -2, 0, 0, 0}, {0, 0, 5, -1, 0, 0, 0}, 1, false}, /* version 1 */
                {{0, 0, 9, -2, 0, 0, 0}, {0, 0, 0, -1, 0, 1, E}, 0, true},
                {{0, 0, 9, -2, 0, 0, 0}, {0, 0, 5, 400, 0, 0, F}, 0, true},
                {{0, 0, 5, -2, 0, 0, 0}, {7, 1, 9, -1, 0, 0, 0}, 1, true},
                {{7, 1, 9, -2, 0, 0, 0}, {0, 0, 5, -1, 0, 0, B}, 0, true},
        };
        for (size_t c = 0; c < ARRAY_LEN(cases); c++) {
                g_autoptr(GArray) backups = g_array_new(FALSE, TRUE, sizeof(struct backup));
                unsigned reasons[2];
                add(backups, &cases[c].older);
                add(backups, &cases[c].newer);
                backups_mark(backups, NOW);
                cleanup_free size_t *places = backups_rank(backups);
                prune_decide(backups, (const bool[]){true, true},
                             (const uint64_t[KEEP_RULES]){[KEEP_LAST] = 1}, reasons);
                ck_assert_msg(backup_at(backups, 0)->marks == cases[c].older.marks &&
                                      backup_at(backups, 1)->marks == cases[c].newer.marks,
                              "marks in case %zu", c);
                ck_assert_msg(places[0] == cases[c].best, "order in case %zu", c);
                ck_assert_msg(reasons[places[0]] && !reasons[places[1]] == !cases[c].both_stay,
                              "pruning in case %zu", c);
        }
}
END_TEST

START_TEST(doubtful_and_foreign_backups_displace_none) {
        const uint64_t keep[KEEP_RULES] = {[KEEP_LAST] = 2, [KEEP_WEEKLY] = 3};
        bool whole[2 * N];
        memset(whole, true, sizeof(whole));
        for (uint64_t seed = 1; seed <= 50; seed++) {
                g_autoptr(GArray) good = g_array_new(FALSE, TRUE, sizeof(struct backup));
                g_autoptr(GArray) mixed = g_array_new(FALSE, TRUE, sizeof(struct backup));
                unsigned alone[N];
                unsigned among[2 * N];
                uint64_t rng = seed;
                for (uint64_t i = 0; i < N; i++) {
                        struct made m = {.tree = 7, .seq = 10 * i, .day = (int64_t)i - N};
                        add(good, &m);
                        add(mixed, &m);
                        m.tree = next_random(&rng) % 3 * 7;
                        m.stale = m.tree == 7;
                        m.seq = next_random(&rng) % 1000;
                        add(mixed, &m);
                }
                backups_mark(good, NOW);
                backups_mark(mixed, NOW);
                prune_decide(good, whole, keep, alone);
                prune_decide(mixed, whole, keep, among);
                for (size_t i = 0; i < N; i++)
                        ck_assert_uint_eq(among[2 * i], alone[i]);
        }
}
END_TEST

static Suite *suite_ranking(void) {
        const TTest *const tests[] = {the_better_of_two_is_first_and_stays,
                                      doubtful_and_foreign_backups_displace_none};
        return suite_of("ranking", tests, ARRAY_LEN(tests));
}
UNIT_SUITE(suite_ranking)
