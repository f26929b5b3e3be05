/* test_lost_writes.c: writes that are kept through an absence, and files that have lost one. */
#include "fake.h"
#include "unit.h"
#include "write/retry.h"

#include <stdio.h>

struct scene {
        struct fake *k;
        uint64_t ino, fh; /* of "f.tmp", with a gathered write */
};

static bool never(int32_t pid) {
        (void)pid;
        return false;
}

static void in_cluster(struct fs_config *c) {
        c->clustered = true;
        c->backend.is_shell = never;
}

static struct scene scene_new(int flags) {
        struct scene s = {.k = fake_new(FAKE_AT_ONCE)};

        fake_fs_config(s.k, in_cluster);
        for (int i = 0; i < 2; i++) {
                s.ino = do_create(s.k, INO_ROOT, i == 0 ? "f" : "f.tmp", 0600, &s.fh);
                do_release(s.k, s.ino, s.fh);
        }
        s.fh = do_open(s.k, s.ino, O_WRONLY | flags);
        ck_assert_int_eq(do_write(s.k, s.ino, s.fh, 0, "new", 3, flags), 0);
        return s;
}

static void be_away(const struct scene *s, uint64_t ms) {
        s->k->refuse = s->k->not_writable = -EROFS;
        for (uint64_t passed = 0; passed < ms; passed += 1000)
                fake_advance(s->k, 1000);
}

static void come_back(const struct scene *s) {
        s->k->refuse = s->k->not_writable = 0;
        fake_advance(s->k, 1000);
}

static int install(const struct scene *s) {
        return do_rename(s->k, INO_ROOT, "f.tmp", INO_ROOT, "f", 0);
}

static void expect(const struct scene *s, const char *text) {
        char in_tree[32];

        fake_content(s->k, s->ino, in_tree, sizeof(in_tree));
        ck_assert_str_eq(in_tree, text);
}

START_TEST(a_write_is_kept_through_a_short_absence) {
        struct scene s = scene_new(O_TRUNC);
        const unsigned submits = s.k->submits;

        be_away(&s, RETRY_MS);
        come_back(&s);
        expect(&s, "new");
        ck_assert_uint_eq(s.k->submits, submits + 2);
        ck_assert_int_eq(s.k->reserved, 0);
        ck_assert_int_eq(do_flush(s.k, s.ino, s.fh), 0);
        ck_assert_int_eq(install(&s), 0);
        fake_free(s.k);
}
END_TEST

START_TEST(a_close_does_not_wait_for_the_quorum) {
        struct scene s = scene_new(0);

        be_away(&s, 2000);
        ck_assert_int_eq(do_flush(s.k, s.ino, s.fh), -EROFS);
        come_back(&s);
        expect(&s, "");
        ck_assert_int_eq(install(&s), -EIO);
        ck_assert_int_eq(do_unlink(s.k, INO_ROOT, "f.tmp"), 0);
        fake_free(s.k);
}
END_TEST

START_TEST(an_incomplete_file_gets_no_name_until_it_is_rewritten) {
        struct scene s = scene_new(O_TRUNC);

        be_away(&s, RETRY_MS + 1000);
        come_back(&s);
        do_release(s.k, s.ino, s.fh);
        ck_assert_int_eq(do_append(s.k, s.ino, do_open(s.k, s.ino, O_WRONLY | O_APPEND), 0, "x"),
                         0);
        ck_assert_int_eq(install(&s), -EIO);
        ck_assert_int_eq(do_link(s.k, s.ino, INO_ROOT, "g"), -EIO);
        ck_assert_int_eq(do_rename(s.k, INO_ROOT, "f", INO_ROOT, "f.tmp", RENAME_EXCHANGE), -EIO);
        ck_assert_int_eq(do_text(s.k, s.ino, do_open(s.k, s.ino, O_WRONLY | O_TRUNC), 0, "y"), 0);
        ck_assert_int_eq(install(&s), 0);
        expect(&s, "y");
        fake_free(s.k);
}
END_TEST

START_TEST(a_rename_waits_for_the_fate_of_the_content) {
        struct scene s = scene_new(O_TRUNC);
        struct answer renamed;

        s.k->mode = FAKE_BY_HAND;
        answer_init(s.k, &renamed);
        fs_rename(s.k->fs, &root_caller, INO_ROOT, "f.tmp", INO_ROOT, "f", 0, &renamed.reply);
        s.k->refuse = -EDQUOT;
        fake_apply(s.k);
        s.k->refuse = 0;
        fake_all(s.k);
        ck_assert_int_eq(renamed.error, -EIO);
        ck_assert_uint_eq(fake_lookup(s.k, INO_ROOT, "f.tmp"), s.ino);
        fake_free(s.k);
}
END_TEST

START_TEST(a_refused_write_counts_until_it_is_repeated) {
        struct scene s = scene_new(O_TRUNC);

        be_away(&s, 0);
        ck_assert_int_eq(do_text(s.k, s.ino, s.fh, 3, "er"), -EROFS);
        come_back(&s);
        ck_assert_int_eq(install(&s), -EIO);
        ck_assert_int_eq(do_text(s.k, s.ino, s.fh, 3, "er"), 0);
        ck_assert_int_eq(install(&s), 0);
        expect(&s, "newer");
        fake_free(s.k);
}
END_TEST

START_TEST(a_log_reports_a_loss_once) {
        struct scene s = scene_new(O_APPEND);

        be_away(&s, RETRY_MS + 1000);
        come_back(&s);
        ck_assert_int_eq(do_append(s.k, s.ino, s.fh, 0, "a"), -EIO);
        ck_assert_int_eq(do_append(s.k, s.ino, s.fh, 0, "b"), 0);
        ck_assert_int_eq(do_fsync(s.k, s.ino, s.fh), -EIO); /* not EROFS: "b" is in the file */
        ck_assert_int_eq(do_fsync(s.k, s.ino, s.fh), 0);
        ck_assert_int_eq(install(&s), 0);
        expect(&s, "b");
        fake_free(s.k);
}
END_TEST

static Suite *suite_lost_writes(void) {
        const TTest *const tests[] = {a_write_is_kept_through_a_short_absence,
                                      a_close_does_not_wait_for_the_quorum,
                                      an_incomplete_file_gets_no_name_until_it_is_rewritten,
                                      a_rename_waits_for_the_fate_of_the_content,
                                      a_refused_write_counts_until_it_is_repeated,
                                      a_log_reports_a_loss_once};
        return suite_of("lost_writes", tests, ARRAY_LEN(tests));
}
UNIT_SUITE(suite_lost_writes)
