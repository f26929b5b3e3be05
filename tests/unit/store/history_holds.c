/* history_holds.c: how long an unfinished revert suspends pruning. */
#include "history/history_holds.h"
#include "base/env.h"
#include "unit.h"

#include <glib.h>
#include <unistd.h>

#define HOUR_MS (UINT64_C(3600) * 1000)

static char directory[32], db[48];

static void set_up(void) {
        (void)g_strlcpy(directory, "/tmp/coterie-test.XXXXXX", sizeof(directory));
        ck_assert_ptr_nonnull(mkdtemp(directory));
        (void)g_snprintf(db, sizeof(db), "%s/tree.db", directory);
}

static void tear_down(void) {
        ck_assert_int_eq(rmdir(directory), 0); /* no hold has left a file */
}

static bool is_suspended(const struct history_holds *h) {
        const struct settings limits =
                history_holds_limits(h, (struct settings){.history_age_max = 60,
                                                          .history_versions_max = 2,
                                                          .history_bytes_max = MIB,
                                                          .tree_size_max = 4 * MIB});
        const bool suspended = limits.history_age_max > 60;

        ck_assert_uint_eq(limits.history_versions_max, suspended ? HISTORY_VERSIONS_MAX : 2);
        ck_assert_uint_eq(limits.history_bytes_max, suspended ? 5 * MIB : MIB);
        return suspended;
}

START_TEST(each_path_has_its_own) {
        struct history_holds *h = history_holds_load(db);

        ck_assert(!is_suspended(h));
        ck_assert(history_holds_set(h, "/a", true));
        ck_assert(!history_holds_set(h, "/a", true));
        ck_assert(history_holds_set(h, "/b", true));
        ck_assert(history_holds_set(h, "/b", false));
        ck_assert(is_suspended(h));
        history_holds_free(h);

        h = history_holds_load(db);
        ck_assert(!history_holds_set(h, "/b", false));
        ck_assert(is_suspended(h));
        ck_assert(history_holds_set(h, "/a", false));
        ck_assert(!is_suspended(h));
        history_holds_free(h);
}
END_TEST

START_TEST(it_lapses_after_a_day) {
        struct history_holds *h = history_holds_load(db);

        ck_assert(history_holds_set(h, "/a", true));
        history_holds_expire(h, env_now_ms() + 23 * HOUR_MS);
        ck_assert(is_suspended(h));
        history_holds_expire(h, env_now_ms() + 24 * HOUR_MS);
        ck_assert(!is_suspended(h));
        history_holds_free(h);
}
END_TEST

START_TEST(it_works_without_its_file) {
        g_autofree char *unwritable = g_strconcat(directory, "/missing/tree.db", NULL);
        struct history_holds *h = history_holds_load(unwritable);

        ck_assert(history_holds_set(h, "/a", true));
        ck_assert(is_suspended(h));
        history_holds_free(h);
}
END_TEST

static Suite *suite(void) {
        Suite *s = suite_create("store.history_holds");
        TCase *t = tcase_create("holds");

        tcase_add_checked_fixture(t, set_up, tear_down);
        tcase_add_test(t, each_path_has_its_own);
        tcase_add_test(t, it_lapses_after_a_day);
        tcase_add_test(t, it_works_without_its_file);
        suite_add_tcase(s, t);
        return s;
}
UNIT_SUITE(suite)
