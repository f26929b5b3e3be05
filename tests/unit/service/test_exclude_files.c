/* test_exclude_files.c: the file of `apply --exclude-from`, as different editors save it. */
#include "unit.h"

#include "write/excludes.h"

#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

/* The patterns with | between them, or the problem. */
static char *read_from_input(const char *text) {
        g_autoptr(GPtrArray) patterns = g_ptr_array_new_null_terminated(1, g_free, true);
        cleanup_fd int file = memfd_create("patterns", MFD_CLOEXEC);

        POST(file >= 0);
        ck_assert_int_eq(pwrite(file, text, strlen(text), 0), (ssize_t)strlen(text));
        ck_assert_int_eq(dup2(file, STDIN_FILENO), STDIN_FILENO);
        const struct cli_problem problem = excludes_read_file("-", patterns);
        if (problem.exit == 0)
                return g_strjoinv("|", (char **)patterns->pdata);
        ck_assert_uint_eq(patterns->len, 0);
        return problem.text;
}

START_TEST(line_ends_and_byte_order_marks_change_nothing) {
        static const char *const lines[] = {"*.key", "# caf\xe9 ", "",
                                            " \t",   "; b",        "/old caf\u00e9/"};
        static const char *const ends[] = {"\n", "\r\n", "\r", "\r\r\n"};
        uint64_t random = 1;

        for (int round = 0; round < 200; round++) {
                g_autoptr(GString) text = g_string_new(nullptr);
                for (size_t i = 0; i < ARRAY_LEN(lines); i++) {
                        if (next_random(&random) % 2)
                                g_string_append(text, "\ufeff");
                        g_string_append(text, lines[i]);
                        if (i + 1 < ARRAY_LEN(lines) || round % 2)
                                g_string_append(text, ends[next_random(&random) % ARRAY_LEN(ends)]);
                }
                g_autofree char *read = read_from_input(text->str);
                ck_assert_str_eq(read, "*.key|/old caf\u00e9/");
        }
}
END_TEST

START_TEST(a_problem_names_the_line_and_the_cause) {
        g_autofree char *large = g_strnfill(1024 * 1024 + 1, '\n');
        const char *const cases[][2] = {
                {"a\r\n\r\nsite.key \r\n", "standard input:3: \"site.key \": it ends with a space"},
                {"a\n\u00a0*.key", "no-break space"},
                {"*.key # secret", "a comment must begin its line"},
                {"caf\xe9.key", "not in UTF-8"},
                {"\xff\xfe*", "UTF-16"},
                {"- *.key", "filter rules"},
                {large, "larger than 1 MiB"}};

        for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
                g_autofree char *said = read_from_input(cases[i][0]);
                ck_assert_msg(strstr(said, cases[i][1]), "%s", said);
        }
}
END_TEST

static Suite *exclude_files_suite(void) {
        const TTest *const tests[] = {line_ends_and_byte_order_marks_change_nothing,
                                      a_problem_names_the_line_and_the_cause};

        return suite_of("exclude_files", tests, ARRAY_LEN(tests));
}
UNIT_SUITE(exclude_files_suite)
