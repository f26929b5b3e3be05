#include "aborts.h"
#include "base/invariant.h"
#include "unit.h"

#include <string.h>

static void break_invariant(void) {
        INVARIANT(2 + 2 == 5);
}

static void keep_invariant(void) {
        INVARIANT(2 + 2 == 4);
}

START_TEST(the_unit_tests_check_invariants) {
        char out[1024];

        ck_assert(aborts(break_invariant, out, sizeof(out)));
        ck_assert_ptr_nonnull(strstr(out, "invariant failed: 2 + 2 == 5 ("));
        ck_assert(!aborts(keep_invariant, out, sizeof(out)));
}
END_TEST

static Suite *suite_invariant(void) {
        const TTest *const tests[] = {the_unit_tests_check_invariants};
        return suite_of("invariant", tests, ARRAY_LEN(tests));
}
UNIT_SUITE(suite_invariant)
