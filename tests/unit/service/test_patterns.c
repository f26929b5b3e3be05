/* test_patterns.c: base/pattern.h on seeded lists of patterns. */
#include "unit.h"

#include "base/base.h"
#include "base/pattern.h"

#include <glib.h>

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

static Suite *patterns_suite(void) {
        const TTest *const tests[] = {only_a_foreign_separator_is_a_mistake,
                                      a_plain_word_after_a_space_is_part_of_the_name};

        return suite_of("patterns", tests, ARRAY_LEN(tests));
}
UNIT_SUITE(patterns_suite)
