/* history_thin.c: which versions a busy path keeps. */
#include "history/prune/history_thin.h"
#include "unit.h"

#define SECOND INT64_C(1000000000)
#define DAY    (86400 * SECOND)

static struct thin_step steps[2000];
static size_t n;
static int64_t now;
static struct thin_author author;

static void begin(void) {
        n = 0;
        now = 0;
        author = (struct thin_author){0};
}

static void checkpoint(void) {
        size_t left = 0;

        thin_choose(steps, n, (struct thin_goal){.versions = 64});
        for (size_t i = 0; i < n; i++)
                if (steps[i].fate != THIN_GONE)
                        steps[left++] = steps[i];
        n = left;
        ck_assert_uint_le(n, 128);
        for (size_t i = n - 64; i < n; i++)
                ck_assert_int_eq(steps[i].fate, THIN_KEPT);
}

/* Returns the time of the last one. */
static int64_t change(size_t count, int64_t pause) {
        while (count-- > 0) {
                steps[n++] = (struct thin_step){.ns = now += pause, .author = author};
                if (n == ARRAY_LEN(steps))
                        checkpoint();
        }
        return now;
}

static bool has_state_before(int64_t ns) {
        for (size_t i = 0; i < n; i++)
                if (steps[i].ns == ns)
                        return steps[i].fate == THIN_KEPT;
        return false;
}

START_TEST(a_heartbeat_is_spread_over_the_month) {
        (void)change(10 * 86400 / 5, 5 * SECOND);
        const int64_t rest = change(1, DAY / 8);
        (void)change(20 * 86400 / 5, 5 * SECOND);
        checkpoint();
        ck_assert(has_state_before(5 * SECOND) && has_state_before(rest));
        for (size_t i = 1; i < n; i++)
                ck_assert_int_le(steps[i].ns - steps[i - 1].ns, 3 * DAY);
        for (int64_t i = 0; i < 64; i++)
                ck_assert(has_state_before(now - i * 5 * SECOND));
}
END_TEST

START_TEST(the_state_before_a_burst_stays_among_longer_ones) {
        (void)change(100, DAY / 4);
        const int64_t first = change(1, 5 * SECOND);
        (void)change(3000, SECOND / 1000);
        checkpoint();
        ck_assert(has_state_before(first));
}
END_TEST

START_TEST(a_burst_takes_no_long_lived_version) {
        (void)change(50, DAY / 2);
        (void)change(5000, SECOND);
        checkpoint();
        for (int64_t i = 1; i <= 50; i++)
                ck_assert(has_state_before(i * DAY / 2));
}
END_TEST

START_TEST(gaps_in_a_new_batch_take_no_long_lived_version) {
        (void)change(50, DAY / 2);
        (void)change(64, SECOND);
        for (size_t i = 0; i < 32; i++) {
                (void)change(2, SECOND);
                steps[n - 1].fate = THIN_ENDS_GAP;
        }
        (void)change(64, SECOND);
        checkpoint();
        for (int64_t i = 1; i <= 50; i++)
                ck_assert(has_state_before(i * DAY / 2));
}
END_TEST

START_TEST(the_states_around_another_author_stay) {
        (void)change(40, DAY);
        author.job = 1;
        (void)change(_i % 2 ? 2 : 100, SECOND / 10);
        author = _i / 2 ? (struct thin_author){1, 1} : (struct thin_author){0, 2};
        const int64_t theirs = change(1, 1);
        author = (struct thin_author){0, 1};
        const int64_t next = change(1, 1);
        (void)change(3000, SECOND / 10);
        checkpoint();
        ck_assert(has_state_before(theirs) && has_state_before(next));
}
END_TEST

START_TEST(a_brief_state_before_a_slow_burst_stays) {
        (void)change(_i ? 100 : 1, DAY);
        author.job = 1;
        const int64_t first = change(1, SECOND / 2);
        (void)change(3000, SECOND);
        checkpoint();
        ck_assert(has_state_before(first));
}
END_TEST

START_TEST(changing_authors_take_no_long_lived_version) {
        const int64_t stood = _i % 2 ? DAY : 5 * SECOND;

        (void)change(45, stood);
        for (uint32_t i = 0; i < 5000; i++) {
                author = _i / 2 ? (struct thin_author){i % 2, 0} : (struct thin_author){0, i};
                (void)change(1, stood / 5000);
        }
        checkpoint();
        for (int64_t i = 1; i <= 45; i++)
                ck_assert(has_state_before(i * stood));
}
END_TEST

static Suite *suite(void) {
        Suite *s = suite_create("store.history_thin");
        TCase *t = tcase_create("thin");

        tcase_set_timeout(t, 300);
        tcase_add_checked_fixture(t, begin, NULL);
        tcase_add_test(t, a_heartbeat_is_spread_over_the_month);
        tcase_add_test(t, the_state_before_a_burst_stays_among_longer_ones);
        tcase_add_test(t, a_burst_takes_no_long_lived_version);
        tcase_add_test(t, gaps_in_a_new_batch_take_no_long_lived_version);
        tcase_add_loop_test(t, the_states_around_another_author_stay, 0, 4);
        tcase_add_loop_test(t, a_brief_state_before_a_slow_burst_stays, 0, 2);
        tcase_add_loop_test(t, changing_authors_take_no_long_lived_version, 0, 4);
        suite_add_tcase(s, t);
        return s;
}
UNIT_SUITE(suite)
