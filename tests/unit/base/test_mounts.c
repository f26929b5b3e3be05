#include "base/mounts.h"
#include "unit.h"

START_TEST(an_option_matches_with_its_whole_name_and_value) {
        ck_assert(mounts_has_option("rw,sync", "sync"));
        ck_assert(!mounts_has_option("rw,dirsync,syncs", "sync"));
        ck_assert(mounts_has_option("rw,data=journal,noatime", "data=journal"));
        ck_assert(!mounts_has_option("rw,data=ordered", "data=journal"));
        ck_assert(!mounts_has_option("rw,barrier", "barrier=0"));
        ck_assert(!mounts_has_option("", "sync"));
}
END_TEST

START_TEST(no_is_part_of_a_name) {
        ck_assert(mounts_has_option("rw,nobarrier", "nobarrier"));
        ck_assert(!mounts_has_option("rw", "nobarrier"));
}
END_TEST

static Suite *suite_mounts(void) {
        const TTest *const tests[] = {an_option_matches_with_its_whole_name_and_value,
                                      no_is_part_of_a_name};
        return suite_of("mounts", tests, ARRAY_LEN(tests));
}
UNIT_SUITE(suite_mounts)
