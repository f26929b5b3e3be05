/* discarded_tree.c: which backups of discarded trees are written, and which stay. */
#include "engine/discarded_tree.h"

#include "fs/fs.h"
#include "unit.h"

#include <glib.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

static char *dir, *db;
static struct shared_state *state;

static void set_up(void) {
        dir = g_dir_make_tmp("coterie-unit.XXXXXX", NULL);
        ck_assert_ptr_nonnull(dir);
        db = g_build_filename(dir, "tree.db", NULL);
        state = shared_state_new(1);
}

/* Returns how many files there were. */
static unsigned tear_down(void) {
        g_autofree char *directory = g_strconcat(db, DISCARDED_SUFFIX, NULL);
        g_autoptr(GDir) list = g_dir_open(directory, 0, NULL);
        unsigned n = 0;

        for (const char *name; list && (name = g_dir_read_name(list)); n++) {
                g_autofree char *path = g_build_filename(directory, name, NULL);
                ck_assert_int_eq(unlink(path), 0);
        }
        (void)remove(directory); /* there may be none */
        ck_assert_int_eq(rmdir(dir), 0);
        shared_state_free(state);
        g_free(db);
        g_free(dir);
        return n;
}

static errint_t save_at(uint64_t seq) {
        const struct position pos = {.epoch = 2, .seq = seq};

        shared_state_write(state)->pos = pos;
        shared_state_done_write(state);
        return discarded_tree_save(db, state, pos);
}

static struct stat newest(void) {
        cleanup_free char *path = discarded_tree_newest(db);
        struct stat st;

        ck_assert_ptr_nonnull(path);
        ck_assert_int_eq(stat(path, &st), 0);
        return st;
}

START_TEST(the_same_tree_is_written_once) {
        set_up();
        ck_assert_int_eq(save_at(7), 0);
        const struct stat first = newest();
        ck_assert_uint_eq(first.st_mode & 0777, 0600);
        ck_assert_int_eq(save_at(7), 0);
        ck_assert_uint_eq(newest().st_ino, first.st_ino);
        ck_assert_uint_eq(tear_down(), 1);
}
END_TEST

START_TEST(only_a_few_stay) {
        set_up();
        for (uint64_t seq = 1; seq <= DISCARDED_TREES_KEPT + 2; seq++)
                ck_assert_int_eq(save_at(seq), 0);
        ck_assert_uint_eq(tear_down(), DISCARDED_TREES_KEPT);
}
END_TEST

START_TEST(only_the_named_one_is_removed) {
        set_up();
        ck_assert_int_eq(save_at(7), 0);
        ck_assert_int_eq(save_at(70), 0);
        ck_assert(discarded_tree_remove(db, (struct position){2, 7}));
        ck_assert(!discarded_tree_remove(db, (struct position){2, 7}));
        ck_assert_uint_eq(tear_down(), 1);
}
END_TEST

START_TEST(an_abandoned_takeover_saves_nothing) {
        set_up();
        ck_assert_int_eq(discarded_tree_save(db, state, (struct position){2, 9}), 0);
        ck_assert_ptr_null(discarded_tree_newest(db));
        ck_assert_uint_eq(tear_down(), 0);
}
END_TEST

START_TEST(a_failure_is_returned) {
        set_up();
        g_autofree char *directory = g_strconcat(db, DISCARDED_SUFFIX, NULL);
        ck_assert(g_file_set_contents(directory, "", 0, NULL));
        ck_assert_int_eq(save_at(7), -ENOTDIR);
        ck_assert_uint_eq(tear_down(), 0);
}
END_TEST

static Suite *suite(void) {
        const TTest *tests[] = {the_same_tree_is_written_once, only_a_few_stay,
                                only_the_named_one_is_removed, an_abandoned_takeover_saves_nothing,
                                a_failure_is_returned};

        return suite_of("discarded_tree", tests, ARRAY_LEN(tests));
}
UNIT_SUITE(suite)
