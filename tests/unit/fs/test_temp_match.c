/* Which names are temporary: by default, and by the setting temp_names. */
#include "base/temp_match.h"

#include "core/temp_names.h"
#include "unit.h"

#include <check.h>
#include <fcntl.h>
#include <glib.h>
#include <string.h>

static bool matches(const char *list, const char *name) {
        const struct temp_creation c = {name, O_WRONLY | O_EXCL, "cp", 1};

        ck_assert_ptr_null(temp_names_fault(list, strlen(list)));
        return temp_is_listed(list, name) || temp_is_common(list, &c);
}

START_TEST(private_names) {
        static const struct temp_creation yes[] = {
                {"sedA1b2C3", O_RDWR | O_EXCL, "sed", 7},
                {".hosts.Xy12zq", O_RDWR | O_EXCL | O_NOFOLLOW, "rsync", 7},
                {"100.conf.tmp.7", O_WRONLY | O_EXCL, "pvedaemon", 7},
        };
        static const struct temp_creation no[] = {
                {"sedA1b2C3", O_RDWR | O_EXCL, "cp", 7},
                {"sedA1b2C3", O_RDWR, "sed", 7},
                {"sedA1b2C", O_RDWR | O_EXCL, "sed", 7},
                {".env.sample", O_WRONLY | O_EXCL | O_TRUNC, "rsync", 7},
                {".hosts.Xy12zq", O_RDWR | O_EXCL, "rsyncd", 7},
                {"f.tmp.7", O_WRONLY, "perl", 7},
                {"f.tmp.7", O_RDWR | O_EXCL, "perl", 7},
                {"f.tmp.17", O_WRONLY | O_EXCL, "perl", 7},
                {"f.tmp.7.d", O_WRONLY | O_EXCL, "perl", 7},
                {"f.tmp.0", O_WRONLY | O_EXCL, "perl", 0},
        };

        for (size_t i = 0; i < ARRAY_LEN(yes); i++)
                ck_assert_msg(temp_is_private(&yes[i]), "%zu", i);
        for (size_t i = 0; i < ARRAY_LEN(no); i++)
                ck_assert_msg(!temp_is_private(&no[i]), "%zu", i);
}
END_TEST

START_TEST(common_names) {
        static const char *const yes[] = {".ansible_tmpk2_9x", "app.conf.dpkg-new",
                                          "100.conf.tmp.1234"};
        static const char *const no[] = {"sedA1b2C3",   ".env.sample",   ".storage.bak001",
                                         ".bashrc",     ".ansible",      "a.dpkg-old",
                                         "a.dpkg-dist", "site.tmp.conf", "tmpfiles.conf",
                                         "a.tmp.1.d",   "a.tmp",         "common"};

        for (size_t i = 0; i < ARRAY_LEN(yes); i++)
                ck_assert_msg(matches("common", yes[i]), "%s", yes[i]);
        for (size_t i = 0; i < ARRAY_LEN(no); i++)
                ck_assert_msg(!matches("common", no[i]), "%s", no[i]);
        ck_assert(!temp_is_common("common", &(struct temp_creation){"a.tmp.1", O_WRONLY, "sh", 1}));
        ck_assert(!matches("", "a.tmp.1"));
        ck_assert(matches("*.new,common", ".a.new"));
}
END_TEST

START_TEST(faults_are_named) {
        static const char *const cases[][2] = {
                {"a,", "empty"},       {",a", "empty"},    {"a,,b", "empty"},
                {"a, b", "space"},     {"d/*.t", "slash"}, {"a\\", "backslash"},
                {"a[b", "bracket"},    {"a[]", "bracket"}, {"*", "wildcards"},
                {"a,?*", "wildcards"}, {"a\n", "ASCII"},   {"\xc3\xa4", "ASCII"}};
        char longest[LIMIT_NAME + 1];

        for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
                const char *fault = temp_names_fault(cases[i][0], strlen(cases[i][0]));
                ck_assert_msg(fault && strstr(fault, cases[i][1]), "%s", cases[i][0]);
        }
        memset(longest, 'a', sizeof(longest));
        ck_assert_ptr_null(temp_names_fault(longest, LIMIT_NAME));
        ck_assert_ptr_nonnull(temp_names_fault(longest, LIMIT_NAME + 1));
}
END_TEST

/* Appends a random piece to a pattern, and something that it matches to a name. */
static void grow(GRand *random, GString *pattern, GString *name) {
        static const char *const pieces[][2] = {
                {"a", "a"},     {".", "."},    {"*", ""},    {"*", ".x."}, {"?", "q"},
                {"[0-9]", "7"}, {"[!a]", "b"}, {"[]]", "]"}, {"\\[", "["}, {"\\\\", "\\"}};
        const char *const *piece = pieces[g_rand_int_range(random, 0, (gint32)ARRAY_LEN(pieces))];

        g_string_append(pattern, piece[0]);
        g_string_append(name, piece[1]);
}

START_TEST(a_list_matches_what_its_patterns_describe) {
        g_autoptr(GRand) random = g_rand_new_with_seed(1);

        for (int round = 0; round < 2000; round++) {
                g_autoptr(GString) list = g_string_new(NULL);
                g_autoptr(GPtrArray) names = g_ptr_array_new_with_free_func(g_free);
                for (int n = g_rand_int_range(random, 1, 5); n > 0; n--) {
                        GString *name = g_string_new(NULL);
                        for (int k = g_rand_int_range(random, 0, 8); k > 0; k--)
                                grow(random, list, name);
                        g_string_append(list, n > 1 ? "~," : "~");
                        g_ptr_array_add(names, g_string_free(g_string_append_c(name, '~'), FALSE));
                }
                for (guint i = 0; i < names->len; i++) {
                        g_autofree char *other = g_strconcat(names->pdata[i], "z", NULL);
                        ck_assert_msg(matches(list->str, names->pdata[i]), "%s", list->str);
                        ck_assert_msg(!matches(list->str, other), "%s", list->str);
                }
        }
}
END_TEST

static Suite *suite_temp_match(void) {
        const TTest *const tests[] = {private_names, common_names, faults_are_named,
                                      a_list_matches_what_its_patterns_describe};
        return suite_of("temp_match", tests, ARRAY_LEN(tests));
}
UNIT_SUITE(suite_temp_match)
