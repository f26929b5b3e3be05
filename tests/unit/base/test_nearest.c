#include "base/nearest.h"
#include "unit.h"

static const char *meant(const char *given) {
        static const char *const names[] = {"status", "sync", "set", "get", "sync_level", "commit_bytes"};
        struct nearest n;

        nearest_begin(&n, given);
        for (size_t i = 0; i < ARRAY_LEN(names); i++)
                nearest_offer(&n, given, names[i]);
        return n.name ? n.name : "";
}

START_TEST(few_edits_are_a_typing_error) {
        ck_assert_str_eq(meant("status"), "status");
        ck_assert_str_eq(meant("statsu"), "status");
        ck_assert_str_eq(meant("sync-levle"), "sync_level");
        ck_assert_str_eq(meant("snyc"), "sync");
        ck_assert_str_eq(meant("synk"), "sync");
        ck_assert_str_eq(meant("et"), "");     /* too short to be anything but itself */
        ck_assert_str_eq(meant("bet"), "set"); /* as near as get, and the first */
        ck_assert_str_eq(meant("committee"), "");
        ck_assert_str_eq(meant(""), "");
        char longest[200];
        memset(longest, 's', sizeof(longest));
        longest[sizeof(longest) - 1] = '\0';
        ck_assert_str_eq(meant(longest), "");
}
END_TEST

static Suite *suite_nearest(void) {
        const TTest *const tests[] = {few_edits_are_a_typing_error};
        return suite_of("nearest", tests, ARRAY_LEN(tests));
}
UNIT_SUITE(suite_nearest)
