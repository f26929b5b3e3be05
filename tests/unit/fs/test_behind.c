/* test_behind.c: changes on a node whose copy is behind, and who is told of a lost write. */
#include "fake.h"
#include "unit.h"

#include <linux/falloc.h>

#define LARGE 8192u

struct scene {
        struct fake *k;
        uint64_t dir, ino, fh; /* "d/f", which is open for writing */
};

static bool is_shell(int32_t pid) {
        (void)pid;
        return true;
}

static void no_notice(void *ctx, const struct close_notice *notice) {
        (void)ctx, (void)notice;
}

static void in_cluster(struct fs_config *c) {
        c->clustered = true;
        c->backend.is_shell = is_shell;
        c->backend.close_notice = no_notice;
}

static struct scene scene_new(const char *text, int flags, unsigned early) {
        struct scene s = {.k = fake_new(FAKE_BY_HAND)};

        fake_fs_config(s.k, in_cluster);
        s.k->early = early;
        s.dir = do_mkdir(s.k, INO_ROOT, "d", 0700);
        s.ino = do_create(s.k, s.dir, "f", 0600, &s.fh);
        ck_assert_int_eq(do_text(s.k, s.ino, s.fh, 0, text), 0);
        ck_assert_int_eq(do_flush(s.k, s.ino, s.fh), 0);
        do_release(s.k, s.ino, s.fh);
        fake_all(s.k);
        s.fh = do_open(s.k, s.ino, O_WRONLY | flags);
        return s;
}

static const char *large(char fill) {
        static char text[LARGE + 1];

        return memset(text, fill, LARGE);
}

static void expect(const struct scene *s, const char *text) {
        static char in_tree[LARGE + 2];

        fake_content(s->k, s->ino, in_tree, sizeof(in_tree));
        ck_assert_msg(strcmp(in_tree, text) == 0, "the file has \"%.20s\", not \"%.20s\"", in_tree,
                      text);
}

static void rewrite(const struct scene *s, const char *text) {
        ck_assert_int_eq(do_truncate(s->k, s->ino, s->fh, 0), 0);
        ck_assert_int_eq(do_text(s->k, s->ino, s->fh, 0, text), 0);
}

static void start_fsync(const struct scene *s, struct answer *a) {
        answer_init(s->k, a);
        fs_fsync(s->k->fs, s->ino, s->fh, false, &a->reply);
}

static int outcome(const struct scene *s, const struct answer *a) {
        fake_all(s->k);
        ck_assert(answer_there(a));
        return a->kind == ANSWER_ERR ? a->error : 0;
}

static void remote_rewrite(const struct scene *s, const char *text) {
        fake_remote_write(s->k, s->ino, 0, strlen(text), 0, text);
}

static void remote_rename(const struct scene *s, uint64_t dir, const char *name) {
        struct op op = {.kind = OP_RENAME, .rename = {dir, {name, 1}, dir, {"old", 3}}};

        ck_assert_int_eq(fake_remote(s->k, &op).error, 0);
}

static void idle(const struct scene *s) {
        for (int i = 0; i < 2; i++) {
                fake_advance(s->k, 1000);
                fake_all(s->k);
        }
}

static void leave(const struct scene *s) {
        s->k->catching_up = true;
}

static void rejoin(const struct scene *s) {
        s->k->catching_up = false;
        s->k->epoch++;
}

/* --- changes that seem to change nothing */

START_TEST(old_bytes_replace_what_the_node_had_missed) {
        for (unsigned early = 0; early <= (EARLY_HERE | EARLY_ELSEWHERE); early++) {
                for (int is_large = 0; is_large < 2; is_large++) {
                        const char *on = is_large ? large('n') : "on";
                        struct scene s = scene_new(on, 0, early);
                        struct answer a;
                        rewrite(&s, on);
                        start_fsync(&s, &a);
                        remote_rewrite(&s, "off");
                        ck_assert_int_eq(outcome(&s, &a), 0);
                        expect(&s, on);
                        fake_free(s.k);
                }
        }
}
END_TEST

START_TEST(old_bytes_are_not_sent_if_they_are_there) {
        struct scene s = scene_new(large('n'), 0, EARLY_HERE | EARLY_ELSEWHERE);
        const uint64_t sent = s.k->payload_raw;
        const unsigned submits = s.k->submits, ordinary = s.k->ordinary;

        rewrite(&s, large('n'));
        ck_assert_int_eq(do_flush(s.k, s.ino, s.fh), 0);
        ck_assert_uint_eq(s.k->payload_raw, sent);
        ck_assert_uint_eq(s.k->submits, submits + 1);
        ck_assert_uint_eq(s.k->ordinary, ordinary); /* its position has to be final */
        fake_free(s.k);
}
END_TEST

START_TEST(a_guess_counts_only_in_the_history_that_stays) {
        struct scene s = scene_new("on", 0, 0);
        struct answer a;

        (void)do_mkdir(s.k, INO_ROOT, "other", 0700); /* confirms the path */
        rewrite(&s, "on");
        start_fsync(&s, &a);
        fake_apply(s.k);
        fake_other_history(s.k, 2, UINT64_MAX, NULL); /* its file of that number is empty */
        ck_assert_int_eq(outcome(&s, &a), 0);
        expect(&s, "on");
        fake_free(s.k);
}
END_TEST

START_TEST(nothing_overtakes_a_guess) {
        struct scene s = scene_new("on", 0, 0);
        const struct fs_set times = {.set = FS_SET_MTIME, .mtime = {1000, 0}};
        struct answer a;

        rewrite(&s, "on");
        answer_init(s.k, &a);
        fs_setattr(s.k->fs, &root_caller, s.ino, &times, 0, &a.reply);
        remote_rewrite(&s, "off");
        ck_assert_int_eq(outcome(&s, &a), 0);
        expect(&s, "on");
        ck_assert_int_eq(fake_attr(s.k, s.ino).mtime.sec, 1000);
        fake_free(s.k);
}
END_TEST

START_TEST(a_truncation_to_the_old_size_cuts_what_the_node_had_missed) {
        static const char *const before[] = {"", "one"};

        for (size_t i = 0; i < 2 * ARRAY_LEN(before); i++) {
                const char *text = before[i / 2];
                const bool early = i % 2;
                struct scene s = scene_new(text, 0, early ? EARLY_ELSEWHERE : 0);
                ck_assert_int_eq(do_truncate(s.k, s.ino, s.fh, strlen(text)), 0);
                fake_remote_append(s.k, s.ino, " two");
                s.k->epoch += !early;
                ck_assert_int_eq(do_fsync(s.k, s.ino, s.fh), 0);
                expect(&s, text);
                fake_free(s.k);
        }
}
END_TEST

START_TEST(on_a_synced_node_it_leaves_later_appends) {
        struct scene s = scene_new("", O_APPEND, 0);

        ck_assert_int_eq(do_truncate(s.k, s.ino, s.fh, 0), 0);
        fake_remote_append(s.k, s.ino, "theirs ");
        ck_assert_int_eq(do_append(s.k, s.ino, s.fh, 0, "ours"), 0);
        ck_assert_int_eq(do_fsync(s.k, s.ino, s.fh), 0);
        expect(&s, "theirs ours");
        fake_free(s.k);
}
END_TEST

START_TEST(a_truncation_after_a_write_leaves_no_tail) {
        struct scene s = scene_new("one", 0, 0);

        ck_assert_int_eq(do_text(s.k, s.ino, s.fh, 0, "two"), 0);
        ck_assert_int_eq(do_truncate(s.k, s.ino, s.fh, 3), 0);
        remote_rewrite(&s, "much longer");
        ck_assert_int_eq(do_fsync(s.k, s.ino, s.fh), 0);
        expect(&s, "two");
        fake_free(s.k);
}
END_TEST

START_TEST(a_missed_write_withdraws_no_redirection) {
        for (int waits = 0; waits < 2; waits++) {
                struct scene s = scene_new("old", 0, EARLY_ELSEWHERE);
                ck_assert_int_eq(do_truncate(s.k, s.ino, 0, 0), 0);
                ck_assert_int_eq(do_flush(s.k, s.ino, s.fh), 0);
                if (waits)
                        idle(&s);
                leave(&s);
                remote_rewrite(&s, "theirs");
                rejoin(&s);
                ck_assert_int_eq(do_flush(s.k, s.ino, s.fh), 0);
                expect(&s, waits ? "theirs" : "");
                fake_free(s.k);
        }
}
END_TEST

START_TEST(fallocate_goes_by_the_true_size) {
        static const struct {
                int mode;
                const char *text;
        } cases[] = {{0, "one two"}, {FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, "one "}};

        for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
                struct scene s = scene_new("one", 0, 0);
                struct answer a;
                answer_init(s.k, &a);
                fs_fallocate(s.k->fs, &root_caller, s.ino, s.fh, cases[i].mode, 4, 3, &a.reply);
                fake_remote_append(s.k, s.ino, " two");
                ck_assert_int_eq(outcome(&s, &a), 0);
                ck_assert_int_eq(do_fsync(s.k, s.ino, s.fh), 0);
                expect(&s, cases[i].text);
                fake_free(s.k);
        }
}
END_TEST

/* --- paths that lead elsewhere by now */

enum move { MOVE_REMOVE, MOVE_RENAME, MOVE_RENAME_DIR, MOVES };

static void remote_move(const struct scene *s, enum move how) {
        if (how == MOVE_REMOVE)
                fake_remote_unlink(s->k, s->dir, "f");
        else if (how == MOVE_RENAME)
                remote_rename(s, s->dir, "f");
        else
                remote_rename(s, INO_ROOT, "d");
}

START_TEST(a_write_through_a_stale_path_fails) {
        for (int i = 0; i < 4 * MOVES; i++) {
                const bool submitted = i & 1, knows = i & 2;
                struct scene s = scene_new("old", 0, 0);
                struct answer a;
                rewrite(&s, "new");
                if (submitted)
                        start_fsync(&s, &a);
                if (knows)
                        leave(&s);
                remote_move(&s, (enum move)(i / 4));
                rejoin(&s);
                if (!submitted)
                        start_fsync(&s, &a);
                ck_assert_int_eq(outcome(&s, &a), -ESTALE);
                expect(&s, "old");
                ck_assert_uint_eq(s.k->kept_bytes, 3);
                fake_free(s.k);
        }
}
END_TEST

START_TEST(a_call_with_a_stale_path_is_sent_back) {
        struct scene s = scene_new("old", 0, 0);
        const struct fs_set mode = {.set = FS_SET_MODE, .mode = 0644};
        const struct fs_set size = {.set = FS_SET_SIZE, .size = 1};
        struct answer a[3];

        for (size_t i = 0; i < ARRAY_LEN(a); i++)
                answer_init(s.k, &a[i]);
        fs_setattr(s.k->fs, &root_caller, s.ino, &mode, 0, &a[0].reply);
        fs_setattr(s.k->fs, &root_caller, s.ino, &size, 0, &a[1].reply);
        fs_mkdir(s.k->fs, &root_caller, s.dir, "new", 0700, &a[2].reply);
        leave(&s);
        remote_move(&s, MOVE_RENAME_DIR);
        rejoin(&s);
        for (size_t i = 0; i < ARRAY_LEN(a); i++)
                ck_assert_int_eq(outcome(&s, &a[i]), -ESTALE);
        expect(&s, "old");
        ck_assert_uint_eq(fake_attr(s.k, s.ino).mode & 0777, 0600);
        ck_assert_uint_eq(fake_lookup(s.k, s.dir, "new"), 0);
        fake_free(s.k);
}
END_TEST

enum innocence { OVERLAPS, HAS_WRITTEN, NODE_HAS_WRITTEN, IDLE_BEFORE, IDLE_AFTER, INNOCENCES };

START_TEST(a_file_that_was_open_first_stays_writable) {
        for (int i = 0; i < INNOCENCES * MOVES; i++) {
                const enum innocence why = (enum innocence)(i % INNOCENCES);
                struct scene s = scene_new("", O_APPEND, why == IDLE_BEFORE ? EARLY_ELSEWHERE : 0);
                if (why == HAS_WRITTEN) {
                        ck_assert_int_eq(do_truncate(s.k, s.ino, s.fh, 0), 0);
                        ck_assert_int_eq(do_flush(s.k, s.ino, s.fh), 0);
                }
                if (why == NODE_HAS_WRITTEN)
                        (void)do_mkdir(s.k, INO_ROOT, "other", 0700);
                idle(&s);
                if (why == HAS_WRITTEN || why == NODE_HAS_WRITTEN)
                        leave(&s);
                remote_move(&s, (enum move)(i / INNOCENCES));
                if (why == IDLE_AFTER)
                        idle(&s);
                if (why != OVERLAPS)
                        rejoin(&s);
                ck_assert_int_eq(do_append(s.k, s.ino, s.fh, 0, "line"), 0);
                ck_assert_int_eq(do_fsync(s.k, s.ino, s.fh), 0);
                ck_assert_uint_eq(s.k->barriers, 1); /* its caller cannot know that it is gone */
                expect(&s, "line");
                fake_free(s.k);
        }
}
END_TEST

/* --- whose error it is */

START_TEST(another_writer_does_not_get_the_error) {
        struct scene s = scene_new("", O_APPEND, 0);
        const uint64_t other = do_open(s.k, s.ino, O_WRONLY | O_APPEND);
        const uint64_t syncer = do_open(s.k, s.ino, O_RDONLY);

        ck_assert_int_eq(do_append(s.k, s.ino, s.fh, 0, "lost"), 0);
        s.k->refuse = -EROFS;
        ck_assert_int_eq(do_flush(s.k, s.ino, s.fh), -EROFS);
        s.k->refuse = 0;
        ck_assert_int_eq(do_append(s.k, s.ino, other, 0, "later"), 0);
        ck_assert_int_eq(do_fsync(s.k, s.ino, other), 0);
        ck_assert_int_eq(do_fsync(s.k, s.ino, syncer), -EROFS); /* it can only mean the others' */
        ck_assert_int_eq(do_fsync(s.k, s.ino, syncer), 0);
        expect(&s, "later");
        fake_free(s.k);
}
END_TEST

START_TEST(each_writer_gets_its_own_cause) {
        struct scene s = scene_new("text", 0, 0);
        const uint64_t other = do_open(s.k, s.ino, O_WRONLY);
        const uint64_t handles[] = {s.fh, other};
        const int causes[] = {-EIO, -ENOSPC};

        for (size_t i = 0; i < 2; i++) {
                ck_assert_int_eq(do_text(s.k, s.ino, handles[i], 0, "lost"), 0);
                s.k->refuse = causes[i];
                fake_advance(s.k, 1000);
                fake_all(s.k);
        }
        s.k->refuse = 0;
        for (size_t i = 0; i < 2; i++)
                ck_assert_int_eq(do_fsync(s.k, s.ino, handles[i]), causes[i]);
        fake_free(s.k);
}
END_TEST

START_TEST(truncate_does_not_get_a_writers_error) {
        struct scene s = scene_new("text", 0, 0);
        const struct fs_set size = {.set = FS_SET_SIZE, .size = 2};
        struct answer closed, cut;

        ck_assert_int_eq(do_text(s.k, s.ino, s.fh, 0, "lost"), 0);
        start_fsync(&s, &closed);
        answer_init(s.k, &cut);
        fs_setattr(s.k->fs, &root_caller, s.ino, &size, 0, &cut.reply);
        s.k->refuse = -EROFS;
        fake_apply(s.k);
        s.k->refuse = 0;
        ck_assert_int_eq(outcome(&s, &closed), -EROFS);
        ck_assert_int_eq(outcome(&s, &cut), 0);
        expect(&s, "te");
        fake_free(s.k);
}
END_TEST

static Suite *suite_behind(void) {
        const TTest *const tests[] = {old_bytes_replace_what_the_node_had_missed,
                                      old_bytes_are_not_sent_if_they_are_there,
                                      a_guess_counts_only_in_the_history_that_stays,
                                      nothing_overtakes_a_guess,
                                      a_truncation_to_the_old_size_cuts_what_the_node_had_missed,
                                      on_a_synced_node_it_leaves_later_appends,
                                      a_truncation_after_a_write_leaves_no_tail,
                                      a_missed_write_withdraws_no_redirection,
                                      fallocate_goes_by_the_true_size,
                                      a_write_through_a_stale_path_fails,
                                      a_call_with_a_stale_path_is_sent_back,
                                      a_file_that_was_open_first_stays_writable,
                                      another_writer_does_not_get_the_error,
                                      each_writer_gets_its_own_cause,
                                      truncate_does_not_get_a_writers_error};
        return suite_of("behind", tests, ARRAY_LEN(tests));
}
UNIT_SUITE(suite_behind)
