/* test_patterns.c: base/pattern.h on seeded lists of patterns. */
#include "unit.h"

#include "base/base.h"
#include "base/pattern.h"

#include <glib.h>
#include <string.h>

START_TEST(only_a_foreign_separator_is_a_mistake) {
        static const char *const patterns[] = {"*.key",        "/a/b.pem", "id.[0-9]", "/it's.up",
                                               "/my dir/*.db", "**.tmp",   "/a\\ b.c", "/{id}.x"};
        static const char *const separators[] = {",", " ", ", ", ";", "|", "\n"};
        uint64_t random = 1;

        for (int i = 0; i < 2000; i++) {
                const enum pattern_syntax syntax = (enum pattern_syntax)(next_random(&random) % 3);
                const size_t separator = next_random(&random) % ARRAY_LEN(separators);
                const char *a = patterns[next_random(&random) % ARRAY_LEN(patterns)];
                const char *b = patterns[next_random(&random) % ARRAY_LEN(patterns)];
                g_autofree char *list = g_strconcat(a, separators[separator], b, NULL);
                ck_assert_pstr_eq(pattern_mistake(a, syntax), NULL);
                ck_assert_msg(!pattern_mistake(list, syntax) ==
                                      (syntax == PATTERN_LIST && separator == 0),
                              "%s", list);
        }
}
END_TEST

START_TEST(a_plain_word_after_a_space_is_part_of_the_name) {
        static const char *const one[] = {"*.conf (copy)", "/a/*.conf - Copy (2)", "*.conf  old"};
        static const char *const several[] = {"*.conf a.b",    "*.conf a/b",  "*.conf a*",
                                              "*.conf a?",     "*.conf [ab]", "*.conf (copy) id_*",
                                              "*.conf;(copy)", "*.conf "};

        for (enum pattern_syntax syntax = 0; syntax < 3; syntax++) {
                for (size_t i = 0; i < ARRAY_LEN(one); i++)
                        ck_assert_msg(!pattern_mistake(one[i], syntax), "%s", one[i]);
                for (size_t i = 0; i < ARRAY_LEN(several); i++)
                        ck_assert_msg(pattern_mistake(several[i], syntax), "%s", several[i]);
        }
        ck_assert_pstr_eq(pattern_mistake("*.conf (copy),*.bak", PATTERN_LIST), NULL);
}
END_TEST

START_TEST(an_invisible_character_is_named_wherever_it_stands) {
        static const char *const patterns[] = {"*.key", "old site.key", "caf\u00e9/\u65e5\u672c",
                                               "e\u0301.pem", "l\u2019an"};
        static const char *const invisible[][2] = {
                {"\r", "carriage return"},     {"\t", "tab"},
                {"\n", "line break"},          {"\x1a", "control"},
                {"\x7f", "control"},           {"\xc2\x85", "control"},
                {"\ufeff", "byte order mark"}, {"\u00a0", "no-break"},
                {"\u202f", "no-break"},        {"\xa0", "no-break"},
                {"\u200b", "zero-width"},      {"\u3000", "ordinary"},
                {"\u2028", "ordinary"},        {"\u00ad", "invisible"},
                {"\u200e", "invisible"},       {"\u2060", "invisible"},
                {"\u3164", "invisible"},       {"\ufe0f", "invisible"}};
        uint64_t random = 1;

        for (int i = 0; i < 2000; i++) {
                const enum pattern_syntax syntax = (enum pattern_syntax)(next_random(&random) % 3);
                const char *clean = patterns[next_random(&random) % ARRAY_LEN(patterns)];
                const char *const *bad = invisible[next_random(&random) % ARRAY_LEN(invisible)];
                const uint64_t index =
                        next_random(&random) % (uint64_t)(g_utf8_strlen(clean, -1) + 1);
                const gssize at = g_utf8_offset_to_pointer(clean, (glong)index) - clean;
                g_autoptr(GString) text = g_string_insert(g_string_new(clean), at, bad[0]);
                ck_assert_pstr_eq(pattern_mistake(clean, syntax), nullptr);
                ck_assert_msg(strstr(pattern_mistake(text->str, syntax) ?: "", bad[1]), "%s",
                              text->str);
                g_string_insert_c(text, at, '\\');
                ck_assert(!pattern_invisible_mistake(text->str) == !g_str_is_ascii(bad[0]));
                g_string_insert_c(text, at, '\\');
                ck_assert(pattern_invisible_mistake(text->str));
        }
}
END_TEST

static Suite *patterns_suite(void) {
        const TTest *const tests[] = {only_a_foreign_separator_is_a_mistake,
                                      a_plain_word_after_a_space_is_part_of_the_name,
                                      an_invisible_character_is_named_wherever_it_stands};

        return suite_of("patterns", tests, ARRAY_LEN(tests));
}
UNIT_SUITE(patterns_suite)
