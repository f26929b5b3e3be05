#include "base/utc.h"
#include "unit.h"

START_TEST(as_people_read_it) {
        char buf[UTC_TEXT];
        ck_assert_str_eq(utc_text(0, buf), "1970-01-01T00:00:00Z");
        ck_assert_str_eq(utc_text(-1, buf), "1969-12-31T23:59:59Z");
        ck_assert_str_eq(utc_text(4449513600, buf), "2111-01-01T00:00:00Z");
        ck_assert_str_eq(utc_text(INT64_MAX, buf), "?");
        ck_assert_str_eq(utc_text_ms(0, 0, buf), "1970-01-01T00:00:00.000Z");
        ck_assert_str_eq(utc_text_ms(4449513600, 999999999, buf), "2111-01-01T00:00:00.999Z");
        ck_assert_str_eq(utc_text_ms(INT64_MAX, 5, buf), "?");
        ck_assert_uint_lt(strlen(utc_text_ms(67767976233532799, 999999999, buf)), UTC_TEXT); /* the last one */
        ck_assert_str_eq(utc_text_ns(-62135596800, 5, buf), "0001-01-01T00:00:00.000000005Z");
        ck_assert_str_eq(utc_text_ns(67767976233532799, 999999999, buf), "2147483647-12-31T23:59:59.999999999Z");
        ck_assert_str_eq(utc_text_ns(INT64_MAX, 5, buf), "?");
}
END_TEST

static Suite *suite_utc(void) {
        const TTest *const tests[] = {as_people_read_it};
        return suite_of("utc", tests, ARRAY_LEN(tests));
}
UNIT_SUITE(suite_utc)
