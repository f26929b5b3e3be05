/* The table of cached names, without a kernel. */
#include "fixture.h"

#include <glib.h>
#include <stdio.h>

#define DIR 7u

static struct dentries *table;

static void setup(void) {
        table = dentries_new(true, DENTRIES_BYTES_MAX, NULL);
}
static void teardown(void) {
        dentries_free(table);
}

static bool grant(const char *name, uint64_t ino) {
        return dentries_grant(table, dentry_name(DIR, name), (struct dentry_value){.ino = ino},
                              dentries_clock(table));
}

static bool has(const char *name) {
        struct dentry_value value;
        return dentries_get(table, dentry_name(DIR, name), &value);
}

static struct dentry_value value_of(const char *name) {
        struct dentry_value value;
        ck_assert(dentries_get(table, dentry_name(DIR, name), &value));
        return value;
}

static void grant_directory(const char *name, uint64_t ino) {
        ck_assert(dentries_grant(table, dentry_name(DIR, name),
                                 (struct dentry_value){.ino = ino, .is_dir = true},
                                 dentries_clock(table)));
}

static void count(void *ctx, struct dentry_name name, struct dentry_value value) {
        (void)name, (void)value;
        ++*(unsigned *)ctx;
}

static unsigned change(const char *name) {
        unsigned stale = 0;
        dentries_changed(table, dentry_name(DIR, name), count, &stale);
        return stale;
}

static struct dentry_op *begin(enum dentry_op_kind kind, const char *from, const char *to) {
        return dentries_op_begin(table, kind, dentry_name(DIR, from), dentry_name(DIR, to), 0);
}

START_TEST(a_change_finds_the_name_or_the_reply_gets_no_lifetime) {
        uint64_t since = dentries_clock(table);
        ck_assert_uint_eq(change("a"), 0);
        ck_assert(!dentries_grant(table, dentry_name(DIR, "a"), (struct dentry_value){0}, since));
        ck_assert(!has("a"));
        ck_assert(grant("a", 0));
        ck_assert_uint_eq(change("a"), 1);
}
END_TEST

START_TEST(a_name_granted_during_its_invalidation_stays) {
        struct dentry_value value;
        ck_assert(grant("a", 1));
        ck_assert(dentries_get(table, dentry_name(DIR, "a"), &value));
        ck_assert(grant("a", 2));
        dentries_remove(table, dentry_name(DIR, "a"), value.stamp);
        ck_assert(dentries_get(table, dentry_name(DIR, "a"), &value));
        ck_assert(value.unsure);
        dentries_remove(table, dentry_name(DIR, "a"), value.stamp);
        ck_assert(!has("a"));
}
END_TEST

START_TEST(a_rename_moves_the_entry) {
        ck_assert(grant("a", 1));
        struct dentry_op *op = begin(DENTRY_RENAME, "a", "b");
        ck_assert_uint_eq(change("a"), 2);
        ck_assert_uint_eq(change("b"), 1);
        dentries_op_end(op, 0);
        ck_assert(!has("a") && has("b"));
        op = begin(DENTRY_RENAME, "c", "b");
        ck_assert(!grant("c", 3));
        dentries_op_end(op, 0);
        ck_assert(!has("b"));
        ck_assert(grant("y", 2));
        dentries_op_end(begin(DENTRY_EXCHANGE, "x", "y"), 0);
        struct dentry_value value;
        ck_assert(dentries_get(table, dentry_name(DIR, "x"), &value));
        ck_assert(value.ino == 2 && !value.unsure && !has("y"));
        dentries_op_end(begin(DENTRY_REMOVE, "x", ""), -EROFS);
        ck_assert(has("x"));
        dentries_op_end(begin(DENTRY_REMOVE, "x", ""), 0);
        ck_assert(!has("x"));
}
END_TEST

START_TEST(a_standalone_node_records_only_unknown_outcomes) {
        dentries_free(table);
        table = dentries_new(false, DENTRIES_BYTES_MAX, NULL);
        ck_assert(grant("a", 1));
        ck_assert(!has("a"));
        dentries_op_end(begin(DENTRY_RENAME, "a", "b"), -EIO);
        ck_assert(has("a") && has("b"));
}
END_TEST

START_TEST(the_table_is_bounded) {
        char name[16];
        unsigned granted = 0, offered = 0;
        dentries_free(table);
        table = dentries_new(true, 4096, NULL);
        for (unsigned i = 0; i < 1000; i++) {
                (void)snprintf(name, sizeof(name), "%u", i);
                granted += grant(name, 0);
        }
        ck_assert(granted > 20 && granted < 60);
        dentries_trim(table, count, &offered);
        ck_assert_uint_eq(offered, granted);
        struct dentry_value directory = {.ino = 9, .is_dir = true};
        ck_assert(dentries_grant(table, dentry_name(DIR, "directory"), directory, 0));
}
END_TEST

static void is_in(void *ctx, struct dentry_name name, struct dentry_value value) {
        struct dentry_value got;
        ck_assert(dentries_get(ctx, name, &got));
        ck_assert(got.ino == value.ino && got.is_dir == value.is_dir && got.unsure == value.unsure);
}

static errint_t load(struct dentries *into, const uint8_t *p, size_t n) {
        struct dec in;
        dec_init(&in, p, n);
        return dentries_load(into, &in);
}

START_TEST(a_saved_table_loads_whole_or_fails) {
        g_autoptr(GRand) random = g_rand_new_with_seed((guint32)_i);
        CLEANUP(enc_done) struct enc saved = {0};
        char name[LIMIT_NAME + 1];
        for (unsigned i = 0; i < 20; i++) {
                (void)snprintf(name, sizeof(name), "%0*d", g_rand_int_range(random, 1, 4) * 85,
                               g_rand_int_range(random, 0, 5));
                struct dentry_value value = {.ino = g_rand_int(random),
                                             .is_dir = g_rand_boolean(random)};
                ck_assert(dentries_grant(table, dentry_name(DIR + i % 2, name), value, 0));
        }
        enc_init(&saved, MIB);
        dentries_save(table, &saved);
        struct dentries *copy = dentries_new(true, DENTRIES_BYTES_MAX, NULL);
        ck_assert_int_eq(load(copy, saved.data, saved.len), 0);
        dentries_each(table, is_in, copy);
        dentries_each(copy, is_in, table);
        size_t cut = (size_t)g_rand_int_range(random, 0, (gint32)saved.len);
        ck_assert_int_eq(load(copy, saved.data, cut), -EBADMSG);
        dentries_free(copy);
}
END_TEST

START_TEST(a_directory_without_a_lifetime_is_recorded_as_unsure) {
        const struct dentry_value directory = {.ino = 7, .is_dir = true};
        struct dentry_value value;
        uint64_t since = dentries_clock(table);
        ck_assert_uint_eq(change("late"), 0);
        ck_assert(!dentries_grant(table, dentry_name(DIR, "late"), directory, since));
        ck_assert(dentries_get(table, dentry_name(DIR, "late"), &value));
        ck_assert(value.ino == 7 && value.unsure);

        dentries_withhold(table, dentry_name(DIR, "file"), (struct dentry_value){.ino = 8});
        ck_assert(!has("file"));

        ck_assert(dentries_grant(table, dentry_name(DIR, "d"), directory, dentries_clock(table)));
        dentries_withhold(table, dentry_name(DIR, "d"), directory);
        ck_assert(dentries_get(table, dentry_name(DIR, "d"), &value) && !value.unsure);
        since = dentries_clock(table);
        dentries_mark_unsure(table, dentry_name(DIR, "d"), 7);
        ck_assert(!dentries_grant(table, dentry_name(DIR, "d"), directory, since));
        ck_assert(dentries_get(table, dentry_name(DIR, "d"), &value) && value.unsure);
}
END_TEST

START_TEST(an_invalidation_and_the_rename_of_a_directory_exclude_each_other) {
        struct dentry_send send = {.name = dentry_name(DIR, "x")};
        grant_directory("d", 9);
        ck_assert(grant("file", 10));

        ck_assert(dentries_send_begin(table, &send, dentries_clock(table)));
        static const struct {
                const char *from, *to;
                enum dentry_op_kind kind;
                bool hit;
        } cases[] = {{"d", "x", DENTRY_RENAME, true},
                     {"d", "y", DENTRY_RENAME, false},
                     {"file", "x", DENTRY_RENAME, false},
                     {"x", "d", DENTRY_RENAME, false},
                     {"x", "d", DENTRY_EXCHANGE, true}};
        for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
                struct dentry_op *op = begin(cases[i].kind, cases[i].from, cases[i].to);
                ck_assert_msg(dentries_op_would_be_hit(op) == cases[i].hit, "case %zu", i);
                dentries_op_end(op, -ESTALE);
        }
        dentries_send_end(table, &send);

        uint64_t since = dentries_clock(table);
        struct dentry_op *op = begin(DENTRY_RENAME, "d", "x");
        ck_assert(!dentries_op_would_be_hit(op));
        ck_assert(!dentries_send_begin(table, &send, since));
        dentries_op_end(op, 0);
        ck_assert(!dentries_send_begin(table, &send, since));
        ck_assert(dentries_send_begin(table, &send, dentries_clock(table)));
        dentries_send_end(table, &send);
}
END_TEST

START_TEST(a_refused_rename_leaves_its_names_as_they_were) {
        grant_directory("a", 8);
        grant_directory("b", 9);
        dentries_op_end(begin(DENTRY_RENAME, "a", "b"), -ENOTEMPTY);
        dentries_op_end(begin(DENTRY_EXCHANGE, "a", "b"), -ESTALE);
        dentries_op_end(begin(DENTRY_RENAME, "a", "c"), -ESTALE);
        ck_assert(!value_of("a").unsure && !value_of("b").unsure && !has("c"));
}
END_TEST

START_TEST(a_placed_directory_has_left_its_older_names) {
        grant_directory("old", 9);
        grant_directory("other", 8);
        ck_assert(grant("here", 0));
        uint64_t stamp = dentries_last_stamp(table);
        grant_directory("here", 9);
        grant_directory("later", 9);
        ck_assert(value_of("here").unsure);
        dentries_confirm(table, dentry_name(DIR, "here"), 9, stamp);
        ck_assert(value_of("old").ino == 0 && value_of("old").unsure);
        ck_assert(value_of("here").ino == 9 && !value_of("here").unsure);
        ck_assert(value_of("later").ino == 9 && value_of("other").ino == 8);
}
END_TEST

Suite *suite_dentries(void) {
        Suite *s = suite_create("dentries");
        TCase *c = tcase_create("dentries");
        tcase_add_checked_fixture(c, setup, teardown);
        tcase_add_test(c, a_change_finds_the_name_or_the_reply_gets_no_lifetime);
        tcase_add_test(c, a_name_granted_during_its_invalidation_stays);
        tcase_add_test(c, a_rename_moves_the_entry);
        tcase_add_test(c, a_directory_without_a_lifetime_is_recorded_as_unsure);
        tcase_add_test(c, a_standalone_node_records_only_unknown_outcomes);
        tcase_add_test(c, an_invalidation_and_the_rename_of_a_directory_exclude_each_other);
        tcase_add_test(c, a_refused_rename_leaves_its_names_as_they_were);
        tcase_add_test(c, a_placed_directory_has_left_its_older_names);
        tcase_add_test(c, the_table_is_bounded);
        tcase_add_loop_test(c, a_saved_table_loads_whole_or_fails, 1, 6);
        suite_add_tcase(s, c);
        return s;
}
