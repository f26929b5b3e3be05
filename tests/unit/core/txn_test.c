/* Transactions: the table, its limits, and what the model test cannot see. */
#include "op_samples.h"

#include "core/discarded.h"
#include "core/feature.h"
#include "core/txn_message.h"

#include <glib.h>

static struct fixture f;
static struct txn_builder b;

static void begin(void) {
        fixture_begin(&f);
        txn_builder_init(&b);
}

static void done(void) {
        txn_builder_done(&b);
        fixture_done(&f);
}

static errint_t add_file(const char *path, const void *p, size_t n, uint32_t uid) {
        CLEANUP(blob_unrefp) struct blob *content = NULL;

        must(blob_from_bytes(p, n, &content) == 0);
        return txn_builder_add(
                &b, &(struct txn_entry){
                            .path = path,
                            .action = TXN_PUT,
                            .set = TXN_SET_CONTENT,
                            .node = {.mode = S_IFREG | 0644, .uid = uid, .content = content}});
}

static errint_t add_delete(const char *path) {
        return txn_builder_add(&b, &(struct txn_entry){.path = path, .action = TXN_DELETE});
}

static struct op finish(void) {
        struct op op = op_of(OP_TXN);

        must(txn_builder_finish(&b, &op) == 0);
        return op;
}

static int commit(void) {
        struct op op = finish();
        int error = run(&f, &op);

        txn_builder_done(&b);
        txn_builder_init(&b);
        return error;
}

START_TEST(paths_are_canonical_and_in_order) {
        static const char *const bad[] = {"",   "a",       "/",         "/a/",        "//a",
                                          "/.", "/a/../b", "/.coterie", "/.coterie/x"};

        for (size_t i = 0; i < ARRAY_LEN(bad); i++)
                ck_assert_int_eq(add_delete(bad[i]), -EINVAL);
        ck_assert_int_eq(add_delete("/.coterie2"), 0);
        ck_assert_int_eq(add_delete("/a"), 0);
        ck_assert_int_eq(add_delete("/a"), -EINVAL);
        ck_assert_int_eq(add_delete("/a/z"), 0);
        ck_assert_int_eq(add_delete("/a.b"), 0);
        ck_assert_int_eq(add_delete("/a/zz"), -EINVAL);
        ck_assert_int_eq(commit(), 0);
        ck_assert_uint_eq(f.changes.n, 0);
}
END_TEST

START_TEST(the_limits_are_exact) {
        char path[16];

        ck_assert_int_eq(add_file("/0", NULL, LIMIT_TXN_CONTENT - 1, 0), 0);
        ck_assert_int_eq(add_file("/1", NULL, 2, 0), -E2BIG);
        ck_assert_int_eq(add_file("/1", NULL, 1, 0), 0);
        for (unsigned i = 2; i < LIMIT_TXN_PATHS; i++) {
                (void)snprintf(path, sizeof(path), "/f%05u", i);
                must(add_file(path, NULL, 0, 0) == 0);
        }
        ck_assert_int_eq(add_delete("/g"), -E2BIG);
        ck_assert_int_eq(do_setting(&f, "file_size_max", "64M"), 0);
        ck_assert_int_eq(commit(), 0);
        ck_assert_uint_eq(f.result.offset, LIMIT_TXN_PATHS);
}
END_TEST

START_TEST(steps_have_the_old_state) {
        uint64_t ino = make(&f, INO_ROOT, "f", S_IFREG | 0600);

        ck_assert_int_eq(do_write(&f, ino, 0, "old", 3), 0);
        ck_assert_int_eq(do_setxattr(&f, ino, "user.a", "b", 1, 0), 0);
        ck_assert_int_eq(add_file("/f", "newer", 5, 0), 0);
        ck_assert_int_eq(commit(), 0);
        const struct change_step *s = f.changes.steps;
        ck_assert(f.changes.n_steps == 1 && s->kind == STEP_REPLACE && s->old.ino == ino);
        ck_assert(blob_size(s->old_content) == 3 && s->old_xattrs_len == 9);
        ck_assert_str_eq(s->path, "/f");
        assert_content(&f, s->ino, "newer", 5);
}
END_TEST

START_TEST(quotas_count_the_sum) {
        static const char bytes[3000] = {1};

        ck_assert_int_eq(do_setting(&f, "user_size_max", "5000"), 0);
        f.uid = 1000;
        ck_assert(add_file("/a", bytes, 3000, 1000) == 0 && add_file("/b", bytes, 3000, 1000) == 0);
        ck_assert_int_eq(commit(), -EDQUOT);
        ck_assert(add_file("/b", bytes, 3000, 1000) == 0 && commit() == 0);
        ck_assert(add_file("/a", bytes, 3000, 1000) == 0 && add_delete("/b") == 0);
        ck_assert_int_eq(commit(), 0);
}
END_TEST

/* A client made the frame, so it must not take the nodes down. */
START_TEST(a_damaged_frame_is_refused) {
        ck_assert(add_file("/a", "a", 1, 0) == 0 && add_file("/b", NULL, 1000, 0) == 0);
        b.payload.data[1] ^= 1;
        ck_assert_int_eq(commit(), -EINVAL);
        ck_assert_uint_eq(f.result.offset, 2);
}
END_TEST

START_TEST(a_transaction_that_was_given_up_is_listed_by_path) {
        CLEANUP(discarded_freep) struct discarded *list = NEW(struct discarded);

        (void)make(&f, INO_ROOT, "a", S_IFREG | 0600);
        (void)make(&f, INO_ROOT, "b", S_IFREG | 0600);
        ck_assert(add_file("/a", "x", 1, 0) == 0 && add_delete("/b") == 0 && add_delete("/c") == 0);
        struct op op = finish();
        ck_assert_int_eq(txn_list_wanted(f.t, &op, list), 0);
        ck_assert(list->n == 2 && list->items[1].kind == DISCARDED_REMOVAL);
        ck_assert(list->items[0].attr.mode == (S_IFREG | 0600) && list->items[0].attr.size == 1);
        ck_assert_int_eq(list->items[0].certainty, CERTAINTY_KNOWN);
}
END_TEST

START_TEST(a_failed_condition_makes_every_path_an_estimate) {
        CLEANUP(discarded_freep) struct discarded *list = NEW(struct discarded);
        const struct txn_entry check = {.path = "/b", .condition = TXN_IF_ABSENT};

        (void)make(&f, INO_ROOT, "b", S_IFREG | 0600);
        ck_assert(add_file("/a", "x", 1, 0) == 0 && txn_builder_add(&b, &check) == 0);
        struct op op = finish();
        ck_assert_int_eq(txn_list_wanted(f.t, &op, list), 0);
        ck_assert(list->n == 1 && list->items[0].certainty == CERTAINTY_ESTIMATED);
}
END_TEST

/* The head, then a payload with a compressed content and a table too long for the head. */
START_TEST(the_golden_transaction_applies) {
        g_autofree char *bytes = NULL;
        void *scratch = NULL;
        char text[600], digest[HASH128_TEXT];
        size_t n = 0, head_len = 0;
        struct op op;
        struct dec d;

        ck_assert(g_file_get_contents(unit_data("op/txn-long.bin"), &bytes, &n, NULL));
        dec_init(&d, bytes, n);
        const uint8_t *head = dec_bytes(&d, OP_HEAD_MAX, &head_len);
        ck_assert_int_eq(op_decode(head, head_len, d.p, dec_left(&d), &op, &scratch), 0);
        ck_assert_uint_gt(op.txn.table_len, TXN_TABLE_IN_HEAD);
        (void)make(&f, INO_ROOT, "gone", S_IFREG | 0644);
        (void)make(&f, INO_ROOT, "text", S_IFREG | 0600);
        ck_assert_int_eq(run(&f, &op), 0);
        memset(text, 'x', sizeof(text));
        assert_content(&f, look(&f, INO_ROOT, "text"), text, sizeof(text));
        ck_assert_uint_eq(f.result.offset, 5);
        hash128_text(tree_digest(f.t), digest);
        ck_assert_str_eq(digest, "555f7b455044cb5e236c3ce0b85c1ada");
}
END_TEST

START_TEST(revoking_needs_feature_level_4) {
        struct op_sample sample = op_sample(37);

        ck_assert_str_eq(sample.name, "txn-revoke");
        ck_assert_uint_eq(feature_level_needed(&sample.op), 4);
}
END_TEST

START_TEST(access_times_need_feature_level_3) {
        struct op_sample sample = op_sample(34);
        struct attr a;

        ck_assert_str_eq(sample.name, "txn-atime");
        ck_assert_uint_eq(feature_level_needed(&sample.op), 3);
        ck_assert_int_eq(run(&f, &sample.op), 0);
        must(tree_getattr(f.t, look(&f, INO_ROOT, "new"), &a) == 0);
        ck_assert(a.mtime.sec == 1 && a.mtime.nsec == 2 && a.atime.sec == 3 && a.atime.nsec == 4);
        must(add_file("/a", "x", 1, 0) == 0);
        struct op without = finish();
        ck_assert_uint_eq(feature_level_needed(&without), 2);
}
END_TEST

START_TEST(only_the_exact_spelling_is_a_message) {
        static const char *const others[] = {"", "/6", "/6A", "/00", "/6100", "/61/62", "/zz"};
        g_autofree char *longest = g_strnfill(TXN_MESSAGE_MAX, '\xff');
        char path[LIMIT_PATH];
        struct txn_entry e = txn_message_entry("a/\n", path);

        ck_assert_str_eq(e.path, "/.coterie-message-1/612f0a");
        ck_assert(txn_is_message(&e));
        e.action = TXN_DELETE;
        ck_assert(!txn_is_message(&e));
        for (size_t i = 0; i < ARRAY_LEN(others); i++) {
                g_autofree char *other = g_strconcat(TXN_MESSAGE_PREFIX, others[i], nullptr);
                ck_assert(!txn_is_message(&(struct txn_entry){.path = other}));
        }
        e = txn_message_entry(longest, path);
        must(add_file("/.a", "x", 1, 0) == 0 && txn_builder_add(&b, &e) == 0);
        const struct op op = finish();
        g_autofree char *read = txn_message(&op);
        ck_assert_str_eq(read, longest);
}
END_TEST

static Suite *suite_txn(void) {
        Suite *s = suite_create("txn");
        TCase *c = tcase_create("txn");

        tcase_add_checked_fixture(c, begin, done);
        tcase_add_test(c, paths_are_canonical_and_in_order);
        tcase_add_test(c, the_limits_are_exact);
        tcase_add_test(c, steps_have_the_old_state);
        tcase_add_test(c, quotas_count_the_sum);
        tcase_add_test(c, a_damaged_frame_is_refused);
        tcase_add_test(c, a_transaction_that_was_given_up_is_listed_by_path);
        tcase_add_test(c, a_failed_condition_makes_every_path_an_estimate);
        tcase_add_test(c, the_golden_transaction_applies);
        tcase_add_test(c, revoking_needs_feature_level_4);
        tcase_add_test(c, access_times_need_feature_level_3);
        tcase_add_test(c, only_the_exact_spelling_is_a_message);
        suite_add_tcase(s, c);
        return s;
}
UNIT_SUITE(suite_txn)
