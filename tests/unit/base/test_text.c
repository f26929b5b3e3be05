#include "base/text.h"
#include "unit.h"

#include <string.h>

static size_t unit_of(const char *text) {
        return text_unit((const uint8_t *)text, strlen(text));
}

START_TEST(a_printable_character_is_one_unit) {
        ck_assert_uint_eq(unit_of("ab"), 1);
        ck_assert_uint_eq(unit_of("\xc2\xa0x"), 2);
        ck_assert_uint_eq(unit_of("\xe2\x82\xacx"), 3);
        ck_assert_uint_eq(unit_of("\xef\xbf\xbf"), 3);
        ck_assert_uint_eq(unit_of("\xf4\x8f\xbf\xbfx"), 4);
}
END_TEST

START_TEST(other_bytes_are_none) {
        ck_assert_uint_eq(unit_of("\x7f"), 0);
        ck_assert_uint_eq(unit_of("\xc2\x9b"), 0);         /* a control character */
        ck_assert_uint_eq(unit_of("\xe2\x80\xae"), 0);     /* reverses the direction */
        ck_assert_uint_eq(unit_of("\xa0"), 0);             /* only continues a sequence */
        ck_assert_uint_eq(unit_of("\xe0\x82\xa0"), 0);     /* overlong */
        ck_assert_uint_eq(unit_of("\xed\xa0\x80"), 0);     /* a surrogate */
        ck_assert_uint_eq(unit_of("\xf4\x90\x80\x80"), 0); /* above U+10FFFF */
        ck_assert_uint_eq(text_unit((const uint8_t *)"\xe2\x82\xac", 2), 0);
        ck_assert_uint_eq(text_unit((const uint8_t *)"\xe2\0\xac", 3), 0);
}
END_TEST

static Suite *suite_text(void) {
        const TTest *const tests[] = {a_printable_character_is_one_unit, other_bytes_are_none};
        return suite_of("text", tests, ARRAY_LEN(tests));
}
UNIT_SUITE(suite_text)
