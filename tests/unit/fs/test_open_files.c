/* Files that stay open in a cluster: held truncations, close notices and mapping claims. */
#include "fake.h"
#include "unit.h"

#include "core/mapping_claim.h"
#include "fs/handover.h"
#include "internal.h"
#include "lock/idle_claims.h"

static struct close_notice last_notice;
static unsigned n_notices;
static void (*pages_done)(void *ctx);
static void *pages_ctx;

static bool always(int32_t pid) {
        (void)pid;
        return true;
}

static void keep_notice(void *ctx, const struct close_notice *notice) {
        (void)ctx;
        last_notice = *notice;
        n_notices++;
}

static void keep_drop(void *ctx, uint64_t ino, void (*done)(void *done_ctx), void *done_ctx) {
        (void)ctx;
        (void)ino;
        pages_done = done;
        pages_ctx = done_ctx;
}

static void in_a_cluster(struct fs_config *c) {
        c->clustered = true;
        c->backend.is_shell = always;
        c->backend.close_notice = keep_notice;
        c->backend.drop_pages = keep_drop;
}

/* A closed file with three bytes. */
static struct fake *cluster_with_file(uint64_t *ret_ino) {
        struct fake *k = fake_new(FAKE_AT_ONCE);
        struct op op = {.kind = OP_CREATE,
                        .create = {.parent = INO_ROOT, .name = {"f", 1}, .mode = S_IFREG | 0600}};
        fake_fs_config(k, in_a_cluster);
        *ret_ino = fake_remote(k, &op).ino;
        fake_remote_append(k, *ret_ino, "old");
        n_notices = 0;
        return k;
}

static int try_claim_elsewhere(struct fake *k, uint64_t ino, uint64_t end) {
        struct op op = {.kind = OP_LOCK,
                        .lock = {ino, MAPPING_OWNER, LOCK_EXCLUSIVE, MAPPING_CLAIMED, end}};
        return fake_remote(k, &op).error;
}

static void claim_elsewhere(struct fake *k, uint64_t ino, uint64_t end) {
        ck_assert_int_eq(try_claim_elsewhere(k, ino, end), 0);
}

START_TEST(a_silent_generator_is_held_for_a_minute) {
        uint64_t f = 0;
        struct fake *k = cluster_with_file(&f);
        uint64_t fh = do_open(k, f, O_WRONLY);
        ck_assert_int_eq(do_truncate(k, f, 0, 0), 0);
        ck_assert_int_eq(do_flush(k, f, fh), 0);
        for (unsigned ms = 0; ms < REDIRECT_HOLD_MS; ms += 1000) {
                ck_assert_uint_eq(fake_attr(k, f).size, 3);
                fake_advance(k, 1000);
        }
        ck_assert_uint_eq(fake_attr(k, f).size, 0);
        do_release(k, f, fh);
        fake_free(k);
}
END_TEST

START_TEST(the_next_writer_does_not_hide_a_close) {
        uint64_t f = 0;
        struct fake *k = cluster_with_file(&f);
        uint64_t first = do_open(k, f, O_WRONLY);
        ck_assert_int_eq(do_text(k, f, first, 0, "one"), 0);
        ck_assert_int_eq(do_flush(k, f, first), 0);
        struct close_notice question = {.node = 1, .ino = f, .seq = fake_seq(k)};
        do_release(k, f, first);
        ck_assert_uint_eq(n_notices, 0); /* nobody has asked */

        uint64_t second = do_open(k, f, O_WRONLY);
        ck_assert_int_eq(do_text(k, f, second, 0, "two"), 0);
        ck_assert_int_eq(do_flush(k, f, second), 0);
        fs_close_asked(k->fs, &question);
        ck_assert_uint_eq(n_notices, 1);
        ck_assert_uint_eq(last_notice.seq, question.seq);

        question.seq = fake_seq(k);
        fs_close_asked(k->fs, &question);
        ck_assert_uint_eq(n_notices, 1);
        do_release(k, f, second);
        ck_assert_uint_eq(n_notices, 2);
        ck_assert_uint_eq(last_notice.seq, question.seq);
        fake_free(k);
}
END_TEST

START_TEST(a_claim_costs_one_operation) {
        uint64_t f = 0;
        struct fake *k = cluster_with_file(&f);
        unsigned before = k->submits;
        do_release(k, f, do_open(k, f, O_RDONLY));
        do_release(k, f, do_open(k, f, O_WRONLY));
        ck_assert_uint_eq(k->submits, before);
        uint64_t fh = do_open(k, f, O_RDWR);
        do_release(k, f, do_open(k, f, O_RDWR));
        do_release(k, f, fh);
        do_release(k, f, do_open(k, f, O_RDWR));
        ck_assert_uint_eq(k->submits - before, 1);
        ck_assert_int_eq(try_claim_elsewhere(k, f, MAPPING_CLAIMED), -EAGAIN);
        ck_assert_uint_eq(n_notices, 1);
        claim_elsewhere(k, f, MAPPING_CLAIMED);
        fake_free(k);
}
END_TEST

START_TEST(a_claim_that_another_node_wants_ends_with_the_last_close) {
        uint64_t f = 0;
        struct fake *k = cluster_with_file(&f);
        do_release(k, f, do_open(k, f, O_RDWR));
        uint64_t fh = do_open(k, f, O_RDWR);
        for (unsigned i = 0; i < 2; i++)
                ck_assert_int_eq(try_claim_elsewhere(k, f, MAPPING_CLAIMED), -EAGAIN);
        ck_assert_uint_eq(n_notices, 0);
        do_release(k, f, fh);
        claim_elsewhere(k, f, MAPPING_CLAIMED);
        fake_free(k);
}
END_TEST

START_TEST(an_open_waits_for_a_slow_release) {
        uint64_t f = 0;
        struct answer a;
        struct fake *k = cluster_with_file(&f);
        claim_elsewhere(k, f, MAPPING_CLAIMED);
        k->mode = FAKE_BY_HAND;
        answer_init(k, &a);
        fs_open(k->fs, &root_caller, f, O_RDWR, false, &a.reply);
        for (unsigned i = 0; i < 20; i++) {
                fake_apply(k);
                fake_answer(k);
                fs_claim_releasing(k->fs, f);
                ck_assert(!answer_there(&a));
        }
        struct op op = {.kind = OP_UNLOCK, .lock = {f, MAPPING_OWNER, .end = MAPPING_STORED}};
        ck_assert_int_eq(fake_remote(k, &op).error, 0);
        fake_all(k);
        ck_assert(a.kind == ANSWER_OPEN && !a.open.direct_io);
        k->mode = FAKE_AT_ONCE;
        do_release(k, f, a.open.fh);
        answer_done(&a);
        fake_free(k);
}
END_TEST

START_TEST(idle_claims_are_few_and_end_before_a_restart) {
        uint64_t f = 0, fh = 0;
        struct fake *k = cluster_with_file(&f);
        for (unsigned i = 0; i < 2 * IDLE_CLAIMS_MAX; i++) {
                g_autofree char *name = g_strdup_printf("%u", i);
                f = do_create(k, INO_ROOT, name, 0600, &fh);
                do_release(k, f, fh);
                do_release(k, f, do_open(k, f, O_RDWR));
        }
        ck_assert_uint_eq(k->kinds[OP_LOCK] - k->kinds[OP_UNLOCK], IDLE_CLAIMS_MAX);
        fs_flush_gathered(k->fs);
        ck_assert_uint_eq(k->kinds[OP_LOCK], k->kinds[OP_UNLOCK]);
        fake_free(k);
}
END_TEST

START_TEST(a_direct_write_waits_for_the_page_cache) {
        uint64_t f = 0;
        struct answer a;
        struct fake *k = cluster_with_file(&f);
        claim_elsewhere(k, f, MAPPING_CLAIMED);
        uint64_t fh = do_open(k, f, O_RDWR);
        answer_init(k, &a);
        fs_write(k->fs, &root_caller, f, fh, 0, "new", 3, 0, false, false, &a.reply);
        ck_assert(!answer_there(&a));
        pages_done(pages_ctx);
        ck_assert_int_eq(a.kind, ANSWER_WRITE);
        answer_done(&a);
        claim_elsewhere(k, f, MAPPING_STORED);
        ck_assert_int_eq(do_flush(k, f, fh), -EBUSY);
        do_release(k, f, fh);
        ck_assert_uint_eq(k->kinds[OP_UNLOCK], 0);
        fake_free(k);
}
END_TEST

START_TEST(a_saved_handle_keeps_the_claim) {
        uint64_t f = 0;
        struct fake *k = cluster_with_file(&f);
        uint64_t old = do_open(k, f, O_RDWR);
        uint64_t successor = do_open(k, f, O_WRONLY);
        mapping_load(handle_of(successor), mapping_save(handle_of(old)));
        do_release(k, f, old);
        ck_assert_int_eq(try_claim_elsewhere(k, f, MAPPING_CLAIMED), -EAGAIN);
        ck_assert_uint_eq(k->kinds[OP_UNLOCK], 0);
        do_release(k, f, successor);
        ck_assert_uint_eq(k->kinds[OP_UNLOCK], 1);
        fake_free(k);
}
END_TEST

/* Another node's write is ordered before the claim says "stored", but arrives after the page. */
START_TEST(a_first_page_keeps_a_write_that_is_under_way) {
        uint64_t f = 0;
        struct answer a;
        char text[8];
        struct fake *k = cluster_with_file(&f);
        uint64_t fh = do_open(k, f, O_RDWR);
        k->mode = FAKE_BY_HAND;
        answer_init(k, &a);
        fs_write(k->fs, &root_caller, f, fh, 0, "OlD", 3, 0, false, true, &a.reply);
        ck_assert_int_eq(a.kind, ANSWER_WRITE);
        answer_done(&a);
        fake_remote_write(k, f, BLOB_KEEP_ALL, BLOB_KEEP_ALL, 1, "-");
        fake_all(k);
        k->mode = FAKE_AT_ONCE;
        ck_assert_int_eq(do_flush(k, f, fh), 0);
        fake_content(k, f, text, sizeof(text));
        ck_assert_str_eq(text, "O-D");
        do_release(k, f, fh);
        fake_free(k);
}
END_TEST

START_TEST(a_write_that_the_first_store_overtakes_fails) {
        uint64_t f = 0;
        struct answer a;
        struct fake *k = cluster_with_file(&f);
        uint64_t fh = do_open(k, f, O_WRONLY);
        ck_assert_int_eq(do_text(k, f, fh, 0, "new"), 0);
        k->mode = FAKE_BY_HAND;
        answer_init(k, &a);
        fs_flush(k->fs, &root_caller, f, fh, 0, &a.reply);
        claim_elsewhere(k, f, MAPPING_STORED);
        fake_all(k);
        ck_assert_int_eq(a.error, -EBUSY);
        answer_done(&a);
        k->mode = FAKE_AT_ONCE;
        do_release(k, f, fh);
        fake_free(k);
}
END_TEST

START_TEST(a_file_that_another_node_has_locked_cannot_be_mapped) {
        uint64_t f = 0;
        struct fake *k = cluster_with_file(&f);
        if (_i == 1) /* with an idle claim */
                do_release(k, f, do_open(k, f, O_RDWR));
        struct op op = {.kind = OP_LOCK, .lock = {.ino = f, .owner = 50, .start = 128, .end = 128}};
        ck_assert_int_eq(fake_remote(k, &op).error, 0);
        uint64_t refused = do_open(k, f, O_RDWR);
        ck_assert_int_eq(handle_of(refused)->mapping, MAPPING_MODE_DIRECT);
        ck_assert_uint_eq(k->kinds[OP_UNLOCK], 1); /* the claim was given back */

        op.kind = OP_UNLOCK;
        ck_assert_int_eq(fake_remote(k, &op).error, 0);
        uint64_t fh = do_open(k, f, O_RDWR);
        ck_assert_int_eq(handle_of(fh)->mapping, MAPPING_MODE_CLAIMED);
        do_release(k, f, fh);
        do_release(k, f, refused);
        fake_free(k);
}
END_TEST

START_TEST(fsync_covers_what_came_before_it_and_its_own_write) {
        uint64_t f = 0;
        struct answer a;
        struct fake *k = cluster_with_file(&f);
        uint64_t fh = do_open(k, f, O_WRONLY);
        ck_assert_int_eq(do_text(k, f, fh, 0, "new"), 0);
        k->mode = FAKE_BY_HAND;
        answer_init(k, &a);
        fs_fsync(k->fs, f, fh, false, &a.reply);
        fake_remote_append(k, f, "before");
        fake_apply(k);
        uint64_t written = fake_seq(k);
        fake_remote_append(k, f, "after");
        fake_all(k);
        ck_assert(answer_there(&a) && a.error == 0);
        ck_assert_uint_eq(k->barrier_upto.seq, written);

        k->mode = FAKE_AT_ONCE;
        ck_assert_int_eq(do_fsync(k, f, fh), 0);
        ck_assert_uint_eq(k->barrier_upto.seq, written + 1);
        ck_assert_int_eq(do_text(k, f, fh, 0, "one"), 0);
        ck_assert_int_eq(do_flush(k, f, fh), 0);
        ck_assert_uint_eq(k->synced, 1);
        answer_done(&a);
        do_release(k, f, fh);
        fake_free(k);
}
END_TEST

static Suite *suite_open_files(void) {
        const TTest *const tests[] = {a_silent_generator_is_held_for_a_minute,
                                      the_next_writer_does_not_hide_a_close,
                                      a_direct_write_waits_for_the_page_cache,
                                      a_saved_handle_keeps_the_claim,
                                      fsync_covers_what_came_before_it_and_its_own_write,
                                      a_first_page_keeps_a_write_that_is_under_way,
                                      a_write_that_the_first_store_overtakes_fails,
                                      a_claim_that_another_node_wants_ends_with_the_last_close,
                                      a_claim_costs_one_operation,
                                      an_open_waits_for_a_slow_release,
                                      idle_claims_are_few_and_end_before_a_restart};
        Suite *s = suite_of("open_files", tests, ARRAY_LEN(tests));
        TCase *loops = tcase_create("loops");
        tcase_set_timeout(loops, 60);
        tcase_add_loop_test(loops, a_file_that_another_node_has_locked_cannot_be_mapped, 0, 2);
        suite_add_tcase(s, loops);
        return s;
}
UNIT_SUITE(suite_open_files)
