/* answer.c: what the answers to the question of `coterie undo` mean. */
#include "unit.h"

#include "answer.h"
#include "base/base.h"
#include <glib.h>

#define NUMBER_MAX 30

static void expect(const char *text, enum answer wanted) {
        bool chosen[4] = {true, true, false, true};

        ck_assert_msg(answer_parse(text, 3, chosen) == wanted, "%s", text);
        ck_assert(chosen[0] && chosen[1] && !chosen[2] && chosen[3]);
}

START_TEST(words_and_odd_answers) {
        static const char *const yes[] = {"y\n", "Y", " yes\n"};
        static const char *const no[] = {"", "\n", "n\n", "q", "all", "-", "\xff"};
        static const char *const invalid[] = {"0",    "4",     "12",   "1-4",       "1-",  "-1",
                                              "1,",   ",1",    "1,,2", "1..3",      "1.2", "2 y",
                                              "no 2", "1-2-3", "0-1",  "4294967297"};
        static const char *const unclear[] = {"y two\n", "yes all", "Y,all", "y-n", "y2", "y 2"};

        for (size_t i = 0; i < ARRAY_LEN(yes); i++)
                expect(yes[i], ANSWER_YES);
        for (size_t i = 0; i < ARRAY_LEN(no); i++)
                expect(no[i], ANSWER_NO);
        for (size_t i = 0; i < ARRAY_LEN(unclear); i++)
                expect(unclear[i], ANSWER_UNCLEAR);
        for (size_t i = 0; i < ARRAY_LEN(invalid); i++)
                expect(invalid[i], ANSWER_INVALID);
}
END_TEST

/* Appends a number or a range, and returns its bits. */
static uint32_t append_item(GRand *rng, GString *text) {
        const int first = g_rand_int_range(rng, 1, NUMBER_MAX + 1);
        int last = first;

        g_string_append_printf(text, "%d", first);
        if (g_rand_boolean(rng)) {
                last = g_rand_int_range(rng, 1, NUMBER_MAX + 1);
                g_string_append_printf(text, "%s%d", g_rand_boolean(rng) ? "-" : " - ", last);
        }
        return (1u << MAX_OF(first, last)) - (1u << (MIN_OF(first, last) - 1));
}

START_TEST(any_list_means_its_numbers_and_needs_all_of_them) {
        static const char *const separators[] = {",", ", ", " ", " ,\t"};
        g_autoptr(GRand) rng = g_rand_new_with_seed(1);

        for (unsigned round = 0; round < 2000; round++) {
                g_autoptr(GString) text = g_string_new(NULL);
                uint32_t wanted = append_item(rng, text);
                bool chosen[NUMBER_MAX + 1];
                while (g_rand_boolean(rng)) {
                        g_string_append(text, separators[g_rand_int(rng) % ARRAY_LEN(separators)]);
                        wanted |= append_item(rng, text);
                }
                const unsigned highest = g_bit_storage(wanted);
                ck_assert_int_eq(answer_parse(text->str, highest, chosen), ANSWER_NUMBERS);
                for (unsigned n = 1; n <= highest; n++)
                        ck_assert_msg(chosen[n] == (wanted >> (n - 1) & 1), "%s", text->str);
                ck_assert_int_eq(answer_parse(text->str, highest - 1, chosen), ANSWER_INVALID);
        }
}
END_TEST

static Suite *suite(void) {
        const TTest *const tests[] = {words_and_odd_answers,
                                      any_list_means_its_numbers_and_needs_all_of_them};
        return suite_of("answer", tests, ARRAY_LEN(tests));
}
UNIT_SUITE(suite)
