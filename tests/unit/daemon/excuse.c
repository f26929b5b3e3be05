/* excuse.c: what counts as a hang, and the measure of waiting for the disk. */
#include "excuse.h"

#include "base/disk_wait.h"
#include "unit.h"

#include <unistd.h>

#define FOR_EVER 100000u

/* `each` is what a second adds. */
static unsigned seconds_excused(struct excuse_sample each, bool engine_runs) {
        struct excuse e = {0};
        unsigned s = 1;

        while (s <= FOR_EVER &&
               excuse_holds(&e,
                            (struct excuse_sample){s * UINT64_C(1000), s * each.cpu_ms,
                                                   s * each.disk_ms, s * each.disk_call_ms,
                                                   each.memory_mib},
                            engine_runs))
                s++;
        return s - 1;
}
#define EXCUSED(runs, ...) seconds_excused((struct excuse_sample){__VA_ARGS__}, runs)

START_TEST(only_the_disk_excuses_for_ever) {
        ck_assert_uint_eq(EXCUSED(true, .disk_ms = 1000, .disk_call_ms = 1000), FOR_EVER);
        ck_assert_uint_eq(EXCUSED(false, .disk_ms = 900), FOR_EVER);
        ck_assert_uint_eq(EXCUSED(true, .disk_ms = 900, .memory_mib = 20), 20);
        ck_assert_uint_eq(EXCUSED(false, .cpu_ms = 1, .memory_mib = 800), 0);
        ck_assert_uint_eq(EXCUSED(false, .cpu_ms = 1000, .memory_mib = 20), 5);
        ck_assert_uint_eq(EXCUSED(false, .cpu_ms = 4000, .memory_mib = 800), 200);
        ck_assert_uint_eq(EXCUSED(false, .cpu_ms = 50, .memory_mib = 800), 800);
}
END_TEST

START_TEST(a_wait_lasts_until_the_last_call_ends) {
        const uint64_t before = disk_wait_total_ms();
        const unsigned first = disk_wait_begin(), second = disk_wait_begin();

        disk_wait_end(&first);
        (void)usleep(5000);
        ck_assert_uint_ge(disk_wait_oldest_ms(), 5);
        ck_assert_uint_ge(disk_wait_total_ms(), before + 5);
        disk_wait_end(&second);
        const uint64_t after = disk_wait_total_ms();
        (void)usleep(5000);
        ck_assert_uint_eq(disk_wait_oldest_ms(), 0);
        ck_assert_uint_eq(disk_wait_total_ms(), after);
}
END_TEST

static Suite *suite(void) {
        const TTest *const tests[] = {only_the_disk_excuses_for_ever,
                                      a_wait_lasts_until_the_last_call_ends};
        return suite_of("excuse", tests, ARRAY_LEN(tests));
}
UNIT_SUITE(suite)
