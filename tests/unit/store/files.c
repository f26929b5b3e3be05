#include "store/files.h"
#include "unit.h"

#include <glib.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

static const char *const names[] = {"a",      "a-oplog",     "a-content",     "a-journal",
                                    "a-note", "a-cut-oplog", "a-cut-content", "a-ballast"};
static char directory[32];

static void set_up(void) {
        (void)g_strlcpy(directory, "/tmp/coterie-test.XXXXXX", sizeof(directory));
        ck_assert_ptr_nonnull(mkdtemp(directory));
        ck_assert_int_eq(chdir(directory), 0);
        for (size_t i = 0; i < ARRAY_LEN(names); i++)
                ck_assert(g_file_set_contents_full(names[i], "", 0, 0, 0600, NULL));
        ck_assert_int_eq(mkdir("a-conflicts", 0700), 0);
}

static void tear_down(void) {
        g_autoptr(GDir) entries = g_dir_open(".", 0, NULL);

        for (const char *name; (name = g_dir_read_name(entries));)
                ck_assert_int_eq(remove(name), 0);
        ck_assert_int_eq(chdir("/"), 0);
        ck_assert_int_eq(rmdir(directory), 0);
}

START_TEST(all_files_move) {
        ck_assert_int_eq(store_files_move("a", "b"), 0);
        for (size_t i = 0; i < ARRAY_LEN(names); i++) {
                g_autofree char *moved = g_strconcat("b", names[i] + 1, NULL);
                ck_assert_msg(access(moved, F_OK) == 0 && access(names[i], F_OK) < 0, "%s", moved);
        }
        ck_assert_int_eq(access("b-conflicts", F_OK), 0);
        ck_assert_int_eq(store_files_move("a", "missing/c"), 0); /* nothing to move */
        ck_assert_int_eq(store_files_move("b", "missing/c"), -ENOENT);
}
END_TEST

START_TEST(nothing_is_replaced) {
        ck_assert_int_eq(mkdir("b-oplog", 0700), 0);
        ck_assert_int_eq(store_files_move("a", "b"), -EEXIST);
        ck_assert_int_eq(access("a", F_OK), 0);
        ck_assert_int_lt(access("b", F_OK), 0);
}
END_TEST

static Suite *suite(void) {
        Suite *s = suite_create("store.files");
        TCase *t = tcase_create("files");

        tcase_add_checked_fixture(t, set_up, tear_down);
        tcase_add_test(t, all_files_move);
        tcase_add_test(t, nothing_is_replaced);
        suite_add_tcase(s, t);
        return s;
}
UNIT_SUITE(suite)
