/* heartbeats.c: which changes are replayed without a search for watchers. */
#include "heartbeats.h"

#include "unit.h"

#include <stdio.h>

/* How many of 100 rounds count as heartbeats. Each changes PREFIX0, PREFIX1 and so on. */
static unsigned recognized(const char *prefix, bool is_program, uint64_t pause_ms, unsigned dirs) {
        struct heartbeats *b = heartbeats_new();
        unsigned count = 0;
        char name[32];

        for (unsigned i = 0; i < 100; i++) {
                (void)snprintf(name, sizeof(name), "%s%u", prefix, i);
                for (unsigned dir = 1; dir <= dirs; dir++)
                        count += heartbeats_note(b, dir, name, is_program, i * pause_ms);
        }
        heartbeats_free(b);
        return count;
}

START_TEST(a_heartbeat_is_recognized_from_its_fifth_change) {
        ck_assert_uint_eq(recognized("status.tmp.", false, 1000, 1), 96);
        ck_assert_uint_eq(recognized("status.tmp.", false, 60000, 50), 4800);
}
END_TEST

START_TEST(programs_new_names_and_rare_changes_are_no_heartbeats) {
        ck_assert_uint_eq(recognized("status.tmp.", true, 5000, 1), 0);
        ck_assert_uint_eq(recognized("file", false, 5000, 1), 0);
        ck_assert_uint_eq(recognized("status.tmp.", false, 600000, 1), 0);
}
END_TEST

START_TEST(bursts_are_no_heartbeats) {
        ck_assert_uint_eq(recognized("status.tmp.", false, 100, 1), 0);
        ck_assert_uint_eq(recognized("status.tmp.", false, 1000, 200), 0);
}
END_TEST

START_TEST(a_burst_ends_a_heartbeat) {
        struct heartbeats *b = heartbeats_new();
        unsigned count = 0;

        for (uint64_t i = 0; i < 50; i++)
                count += heartbeats_note(b, 1, "status", false, i < 4 ? i * 1000 : 4000 + i * 100);
        ck_assert_uint_eq(count, 8);
        heartbeats_free(b);
}
END_TEST

static Suite *suite_heartbeats(void) {
        const TTest *const tests[] = {a_heartbeat_is_recognized_from_its_fifth_change,
                                      programs_new_names_and_rare_changes_are_no_heartbeats,
                                      bursts_are_no_heartbeats, a_burst_ends_a_heartbeat};
        return suite_of("heartbeats", tests, ARRAY_LEN(tests));
}
UNIT_SUITE(suite_heartbeats)
