/* Which try a thread is taken to be in, by its requests. */
#include "fixture.h"

#include "cache/retries.h"

#define DIR   5u
#define OTHER 6u
#define PID   100
#define T0    UINT64_C(7000000000)

static struct retries *r;

static void setup(void) {
        r = retries_new();
}
static void teardown(void) {
        retries_free(r);
}

START_TEST(a_second_try_may_hold_the_lock_after_its_path_walk) {
        ck_assert_int_eq(retries_held(r, DIR, PID, T0), RETRY_SAFE);
        retries_restarted(r, DIR, PID, T0);
        ck_assert_int_eq(retries_held(r, DIR, PID, T0 + 1), RETRY_NOT_HOLDER);
        ck_assert_int_eq(retries_held(r, DIR, PID, T0 + 2), RETRY_SECOND);
        ck_assert_int_eq(retries_held(r, DIR, PID + 1, T0 + 2), RETRY_SAFE);
        ck_assert_int_eq(retries_held(r, DIR, PID, T0 + RETRY_NS), RETRY_SAFE);

        retries_restarted(r, DIR, PID, T0 + 3);
        retries_looked_up(r, DIR, PID, T0 + 4);
        ck_assert_int_eq(retries_held(r, DIR, PID, T0 + 5), RETRY_SECOND);
        retries_changes(r, PID, T0 + 6);
        ck_assert_int_eq(retries_held(r, DIR, PID, T0 + 7), RETRY_SAFE);
}
END_TEST

START_TEST(a_thread_with_the_directory_open_comes_last) {
        retries_opendir(r, DIR, PID, 9);
        ck_assert_int_eq(retries_held(r, DIR, PID, T0), RETRY_NOT_HOLDER);
        ck_assert_int_eq(retries_held(r, OTHER, PID, T0), RETRY_SAFE);
        retries_releasedir(r, 9);
        ck_assert_int_eq(retries_held(r, DIR, PID, T0), RETRY_SAFE);
}
END_TEST

START_TEST(a_second_try_is_waited_for_until_its_lookup) {
        retries_restarted(r, DIR, PID, T0);
        ck_assert(retries_walking(r, DIR, T0) && !retries_walking(r, OTHER, T0));
        ck_assert(!retries_walking(r, DIR, T0 + RETRY_WALK_NS));
        ck_assert(!retries_running(r, DIR, T0 + RETRY_WALK_NS));

        (void)retries_held(r, DIR, PID, T0 + 1);
        ck_assert(!retries_walking(r, DIR, T0 + 2) && retries_running(r, DIR, T0 + 2));
        retries_released(r, PID, T0 + 1, T0 + 3);
        retries_looked_up(r, OTHER, PID, T0 + 4);
        ck_assert(retries_walking(r, DIR, T0 + 4));
        retries_looked_up(r, DIR, PID, T0 + 5);
        ck_assert(!retries_walking(r, DIR, T0 + 6) && retries_running(r, DIR, T0 + 6));
        ck_assert(!retries_running(r, DIR, T0 + 5 + RETRY_FINISH_NS));
}
END_TEST

START_TEST(a_second_try_runs_for_as_long_as_it_is_held) {
        const uint64_t late = T0 + 2 * RETRY_WALK_NS;
        retries_restarted(r, DIR, PID, T0);
        (void)retries_held(r, DIR, PID, T0 + 1);
        ck_assert(retries_running(r, DIR, late));
        retries_released(r, PID, T0 + 1, late);
        ck_assert(retries_running(r, DIR, late + 1));
        ck_assert(!retries_running(r, DIR, late + RETRY_WALK_NS));
}
END_TEST

START_TEST(a_held_thread_is_not_walking_even_after_its_retry_has_expired) {
        retries_restarted(r, DIR, PID, T0);
        retries_released(r, PID, T0 + 1, T0 + RETRY_NS);
        (void)retries_held(r, DIR, PID, T0 + RETRY_NS + 1);
        ck_assert(!retries_walking(r, DIR, T0 + RETRY_NS + 2));
}
END_TEST

Suite *suite_retries(void) {
        Suite *s = suite_create("retries");
        TCase *c = tcase_create("retries");
        tcase_add_checked_fixture(c, setup, teardown);
        tcase_add_test(c, a_second_try_may_hold_the_lock_after_its_path_walk);
        tcase_add_test(c, a_thread_with_the_directory_open_comes_last);
        tcase_add_test(c, a_second_try_is_waited_for_until_its_lookup);
        tcase_add_test(c, a_second_try_runs_for_as_long_as_it_is_held);
        tcase_add_test(c, a_held_thread_is_not_walking_even_after_its_retry_has_expired);
        suite_add_tcase(s, c);
        return s;
}
