/* test_sequence.c: no write through an open file lands after one that is missing. */
#include "fake.h"
#include "unit.h"

#define OLD "old content"

struct scene {
        struct fake *k;
        uint64_t ino, fh;
};

static struct scene scene_new(const char *content, int flags) {
        struct scene s = {.k = fake_new(FAKE_AT_ONCE)};

        s.ino = do_create(s.k, INO_ROOT, "f", 0600, &s.fh);
        ck_assert_int_eq(do_text(s.k, s.ino, s.fh, 0, content), 0);
        do_release(s.k, s.ino, s.fh);
        s.fh = do_open(s.k, s.ino, O_RDWR | flags);
        return s;
}

static void expect(const struct scene *s, const char *text) {
        char in_tree[32];

        fake_content(s->k, s->ino, in_tree, sizeof(in_tree));
        ck_assert_str_eq(in_tree, text);
        ck_assert_str_eq(do_read_text(s->k, s->ino, s->fh), text);
}

static void expect_failed(const struct scene *s) {
        for (int i = 0; i < 2; i++) {
                ck_assert_int_eq(do_text(s->k, s->ino, s->fh, 2, "b\n"), -EIO);
                ck_assert_int_eq(do_truncate(s->k, s->ino, s->fh, 1), -EIO);
                ck_assert_int_eq(do_fallocate(s->k, s->ino, s->fh, 0, 0, 99), -EIO);
                ck_assert_int_eq(do_fsync(s->k, s->ino, s->fh), -EIO);
                ck_assert_int_eq(do_flush(s->k, s->ino, s->fh), -EIO);
        }
}

START_TEST(a_lost_truncation_fails_the_file_that_was_being_opened) {
        struct scene s = scene_new(OLD, 0);

        ck_assert_int_eq(do_truncate(s.k, s.ino, 0, 0), 0); /* as the kernel sends O_TRUNC */
        s.k->refuse = -EROFS;
        fake_advance(s.k, 2000);
        s.k->refuse = 0;
        ck_assert_int_eq(do_flush(s.k, s.ino, s.fh), -EROFS);
        expect_failed(&s);
        expect(&s, OLD);
        uint64_t other = do_open(s.k, s.ino, O_WRONLY);
        ck_assert_int_eq(do_text(s.k, s.ino, other, 0, "new"), 0);
        ck_assert_int_eq(do_flush(s.k, s.ino, other), 0);
        expect(&s, "new content");
        fake_free(s.k);
}
END_TEST

START_TEST(queued_and_gathered_writes_go_with_the_first) {
        struct scene s = scene_new(OLD, O_TRUNC);

        s.k->mode = FAKE_BY_HAND;
        for (uint64_t offset = 0; offset < 4; offset += 2) {
                ck_assert_int_eq(do_text(s.k, s.ino, s.fh, offset, "a\n"), 0);
                fake_advance(s.k, 2000);
        }
        ck_assert_int_eq(do_text(s.k, s.ino, s.fh, 4, "c\n"), 0);
        ck_assert_uint_eq(fake_waiting(s.k), 1);
        s.k->refuse = -EDQUOT;
        fake_apply(s.k);
        s.k->refuse = 0;
        fake_answer(s.k);
        ck_assert_uint_eq(fake_waiting(s.k), 0);
        expect(&s, OLD);
        s.k->mode = FAKE_AT_ONCE;
        ck_assert_int_eq(do_flush(s.k, s.ino, s.fh), -EDQUOT);
        expect_failed(&s);
        fake_free(s.k);
}
END_TEST

START_TEST(a_truncation_does_not_rely_on_an_unanswered_one) {
        struct scene s = scene_new(OLD, O_TRUNC);

        s.k->mode = FAKE_BY_HAND;
        fake_advance(s.k, 2000);
        uint64_t other = do_open(s.k, s.ino, O_WRONLY | O_TRUNC);
        ck_assert_int_eq(do_text(s.k, s.ino, other, 0, "new"), 0);
        s.k->refuse = -EROFS;
        fake_all(s.k);
        s.k->refuse = 0;
        fake_advance(s.k, 2000);
        fake_all(s.k);
        expect(&s, "new");
        fake_free(s.k);
}
END_TEST

START_TEST(a_file_that_only_seemed_empty_is_replaced) {
        struct scene s = scene_new("", O_TRUNC);

        ck_assert_int_eq(do_text(s.k, s.ino, s.fh, 0, "new"), 0);
        fake_remote_append(s.k, s.ino, OLD);
        ck_assert_int_eq(do_flush(s.k, s.ino, s.fh), 0);
        expect(&s, "new");
        fake_free(s.k);
}
END_TEST

static void refuse_write(const struct scene *s, uint64_t offset, const char *text) {
        s->k->not_writable = -EROFS;
        ck_assert_int_eq(do_text(s->k, s->ino, s->fh, offset, text), -EROFS);
        s->k->not_writable = 0;
}

START_TEST(a_refused_write_can_be_repeated_but_not_left_out) {
        struct scene s = scene_new(OLD, O_TRUNC);

        refuse_write(&s, 0, "a\n");
        ck_assert_int_eq(do_text(s.k, s.ino, s.fh, 0, "a\n"), 0);
        ck_assert_int_eq(do_flush(s.k, s.ino, s.fh), 0);
        refuse_write(&s, 2, "left out\n");
        expect_failed(&s);
        expect(&s, "a\n");
        fake_free(s.k);
}
END_TEST

START_TEST(logs_and_databases_go_on_after_a_refused_write) {
        static const int flags[] = {0, O_TRUNC | O_APPEND};

        for (size_t i = 0; i < ARRAY_LEN(flags); i++) {
                struct scene s = scene_new("", flags[i]);
                refuse_write(&s, 0, "a\n");
                ck_assert_int_eq(do_text(s.k, s.ino, s.fh, 0, "b\n"), 0);
                ck_assert_int_eq(do_flush(s.k, s.ino, s.fh), 0);
                expect(&s, "b\n");
                fake_free(s.k);
        }
}
END_TEST

START_TEST(a_discarded_history_loses_acknowledged_writes) {
        struct scene s = scene_new(OLD, O_TRUNC);
        uint64_t idle = do_open(s.k, s.ino, O_WRONLY);

        ck_assert_int_eq(do_text(s.k, s.ino, s.fh, 0, "a\n"), 0);
        ck_assert_int_eq(do_fsync(s.k, s.ino, s.fh), 0);
        s.k->mode = FAKE_BY_HAND;
        ck_assert_int_eq(do_text(s.k, s.ino, s.fh, 2, "b\n"), 0);
        fake_advance(s.k, 2000);
        fake_other_history(s.k, 1, UINT64_MAX, NULL);
        uint64_t seq = fake_seq(s.k);
        fake_all(s.k);
        ck_assert_uint_eq(fake_seq(s.k), seq);
        expect_failed(&s);
        ck_assert_int_eq(do_text(s.k, s.ino, idle, 0, "a\n"), 0);
        fake_free(s.k);
}
END_TEST

static Suite *suite_sequence(void) {
        const TTest *const tests[] = {a_lost_truncation_fails_the_file_that_was_being_opened,
                                      queued_and_gathered_writes_go_with_the_first,
                                      a_truncation_does_not_rely_on_an_unanswered_one,
                                      a_file_that_only_seemed_empty_is_replaced,
                                      a_refused_write_can_be_repeated_but_not_left_out,
                                      logs_and_databases_go_on_after_a_refused_write,
                                      a_discarded_history_loses_acknowledged_writes};
        return suite_of("sequence", tests, ARRAY_LEN(tests));
}
UNIT_SUITE(suite_sequence)
