/* Which backups the rules of pruning keep. */
#include "unit.h"

#include "repo/prune.h"

#define HOUR INT64_C(3600)
#define DAY  (24 * HOUR)
#define END  INT64_C(1798761599) /* Thursday, 2026-12-31 23:59:59 UTC */
#define N    2000

static GArray *hourly(size_t n) {
        GArray *backups = g_array_new(FALSE, TRUE, sizeof(struct backup));
        (void)g_array_set_size(backups, (guint)n);
        for (size_t i = 0; i < n; i++)
                backup_at(backups, i)->info.time.sec = END - (int64_t)(n - 1 - i) * HOUR;
        return backups;
}

START_TEST(each_rule_keeps_the_newest_of_its_periods) {
        static const struct {
                const char *zone;
                enum keep_rule rule;
                int64_t ages[3];
        } cases[] = {
                {"UTC", KEEP_LAST, {0, HOUR, 2 * HOUR}},
                {"UTC", KEEP_HOURLY, {0, HOUR, 2 * HOUR}},
                {"UTC", KEEP_DAILY, {0, DAY, 2 * DAY}},
                {"UTC", KEEP_WEEKLY, {0, 4 * DAY, 11 * DAY}},
                {"UTC", KEEP_MONTHLY, {0, 31 * DAY, 61 * DAY}},
                {"EAST-2", KEEP_DAILY, {0, 2 * HOUR, DAY + 2 * HOUR}},
                {"EAST-2", KEEP_WEEKLY, {0, 4 * DAY + 2 * HOUR, 11 * DAY + 2 * HOUR}},
        };
        static bool whole[N];
        static unsigned reasons[N];
        g_autoptr(GArray) backups = hourly(N);
        memset(whole, true, sizeof(whole));

        for (size_t c = 0; c < ARRAY_LEN(cases); c++) {
                uint64_t keep[KEEP_RULES] = {0};
                size_t kept = 0;
                keep[cases[c].rule] = 3;
                ck_assert_int_eq(setenv("TZ", cases[c].zone, 1), 0);
                prune_decide(backups, whole, keep, reasons);
                for (size_t i = N; i-- > 0;) {
                        if (reasons[i] == 0)
                                continue;
                        ck_assert_uint_lt(kept, 3);
                        ck_assert_int_eq(END - backup_at(backups, i)->info.time.sec,
                                         cases[c].ages[kept]);
                        kept++;
                }
                ck_assert_uint_eq(kept, 3);
        }
}
END_TEST

START_TEST(an_incomplete_backup_replaces_no_whole_one) {
        g_autoptr(GArray) backups = hourly(4);
        const bool whole[] = {true, false, true, false};
        unsigned reasons[4];
        prune_decide(backups, whole, (const uint64_t[KEEP_RULES]){[KEEP_LAST] = 1}, reasons);
        ck_assert_mem_eq(reasons, ((unsigned[]){0, 0, 1u << KEEP_LAST, 1u << KEEP_LAST}),
                         sizeof(reasons));
        prune_decide(backups, whole, (const uint64_t[KEEP_RULES]){[KEEP_LAST] = 2}, reasons);
        for (size_t i = 0; i < 4; i++)
                ck_assert_uint_eq(reasons[i], 1u << KEEP_LAST);
        prune_decide(backups, whole, (const uint64_t[KEEP_RULES]){0}, reasons);
        for (size_t i = 0; i < 4; i++)
                ck_assert_uint_eq(reasons[i], KEEP_ANYWAY);
}
END_TEST

static Suite *suite_prune(void) {
        const TTest *const tests[] = {each_rule_keeps_the_newest_of_its_periods,
                                      an_incomplete_backup_replaces_no_whole_one};
        return suite_of("prune", tests, ARRAY_LEN(tests));
}
UNIT_SUITE(suite_prune)
