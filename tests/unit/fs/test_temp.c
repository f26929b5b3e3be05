/* Temporary names: what needs a backend that the test drives step by step. */
#include "fake.h"
#include "unit.h"

#include "core/temp_names.h"
#include "fs/call.h"
#include "fs/handover.h"
#include "internal.h"

#include <stdio.h>

static struct op_name name_of(const char *text) {
        return (struct op_name){text, strlen(text)};
}

static int set(struct fake *k, const char *name, const char *text) {
        struct op op = {.kind = OP_SETTING, .setting = {name_of(name), text, strlen(text)}};
        return fake_remote(k, &op).error;
}

static uint64_t prepare(struct fake *k, const char *name, const char *text) {
        uint64_t fh, ino = do_create(k, INO_ROOT, name, 0644, &fh);

        ck_assert_int_eq(do_text(k, ino, fh, 0, text), 0);
        ck_assert_int_eq(do_flush(k, ino, fh), 0);
        do_release(k, ino, fh);
        return ino;
}

/* It stays open, and so local. */
static uint64_t start(struct fake *k, uint64_t dir, const char *name, const char *text,
                      uint64_t *ret_fh) {
        const uint64_t ino = do_create(k, dir, name, 0644, ret_fh);

        ck_assert_int_eq(do_text(k, ino, *ret_fh, 0, text), 0);
        return ino;
}

/* With inode numbers in stock, and no operation counted. */
static struct fake *begin(enum fake_mode mode) {
        struct fake *k = fake_new(FAKE_AT_ONCE);

        ck_assert_int_eq(set(k, "temp_names", "*.tmp"), 0);
        (void)prepare(k, "first.tmp", "x");
        ck_assert_int_eq(do_unlink(k, INO_ROOT, "first.tmp"), 0);
        ck_assert_uint_eq(k->submits, 3);
        k->submits = 0;
        memset(k->kinds, 0, sizeof(k->kinds));
        k->mode = mode;
        return k;
}

static void assert_content(struct fake *k, const char *name, const char *wanted) {
        char text[64];

        fake_content(k, fake_lookup(k, INO_ROOT, name), text, sizeof(text));
        ck_assert_str_eq(text, wanted);
}

static uint64_t shown(struct fake *k, const char *name) {
        struct fs_entry e = {0};

        (void)do_lookup(k, INO_ROOT, name, &e);
        return e.ino;
}

static uint64_t remote_create(struct fake *k, const char *name) {
        struct op op = {.kind = OP_CREATE, .create = {INO_ROOT, name_of(name), S_IFREG | 0644}};
        return fake_remote(k, &op).ino;
}

static void end(struct fake *k) {
        ck_assert_uint_eq(atomic_load(&k->fs->growth), 0);
        fake_free(k);
}

START_TEST(needs_feature_level_2) {
        const struct op names = {.kind = OP_SETTING,
                                 .setting = {name_of("temp_names"), "*.tmp", strlen("*.tmp")}};
        const struct op many = {.kind = OP_RESERVE_INO, .reserve_ino.extra = 1};
        const struct op adopt = {
                .kind = OP_ADOPT,
                .adopt = {2, INO_ROOT, name_of("f"), {.mode = S_IFREG}, NULL, 0, ADOPT_PUBLISH}};

        ck_assert_uint_eq(feature_level_needed(&names), 2);
        ck_assert_uint_eq(feature_level_needed(&many), 2);
        ck_assert_uint_eq(feature_level_needed(&adopt), 2);
}
END_TEST

START_TEST(a_close_waits_for_the_publication) {
        struct fake *k = begin(FAKE_BY_HAND);
        uint64_t fh = 0;
        const uint64_t ino = start(k, INO_ROOT, "f.tmp", "bytes", &fh);
        struct answer closed;

        ck_assert_uint_eq(k->submits, 0);
        k->refuse = _i ? -EDQUOT : 0;
        answer_init(k, &closed);
        fs_flush(k->fs, &root_caller, ino, fh, 0, &closed.reply);
        ck_assert(_i || !answer_there(&closed));
        fake_all(k);
        ck_assert(answer_there(&closed));
        ck_assert_int_eq(closed.error, k->refuse);
        ck_assert_uint_eq(k->submits, 1);
        ck_assert_uint_eq(fake_lookup(k, INO_ROOT, "f.tmp"), _i ? 0 : ino);
        k->refuse = 0;
        k->mode = FAKE_AT_ONCE;
        do_release(k, ino, fh);
        ck_assert_int_eq(do_rename(k, INO_ROOT, "f.tmp", INO_ROOT, "f", 0), 0);
        assert_content(k, "f", "bytes");
        end(k);
}
END_TEST

static uint64_t create_with_own_pid(struct fake *k, uint64_t dir, uint64_t *ret_fh) {
        struct fs_caller writer = root_caller;
        struct answer a;

        writer.pid = 7;
        answer_init(k, &a);
        fs_create(k->fs, &writer, dir, "f.tmp.7", 0600, O_WRONLY | O_CREAT | O_EXCL, &a.reply);
        answer_wait(&a);
        ck_assert_int_ne(a.kind, ANSWER_ERR);
        *ret_fh = a.open.fh;
        return a.entry.ino;
}

/* The timer does what the create would have done, and no more. */
START_TEST(an_open_file_is_published_without_its_writes) {
        struct fake *k = begin(FAKE_AT_ONCE);
        uint64_t fh = 0;
        const uint64_t ino = create_with_own_pid(k, INO_ROOT, &fh);

        ck_assert_int_eq(do_text(k, ino, fh, 0, "half"), 0);
        fake_advance(k, 4);
        ck_assert_uint_eq(k->submits, 0);
        fake_advance(k, 1);
        ck_assert_uint_eq(k->submits, 1);
        assert_content(k, "f.tmp.7", "");
        ck_assert_int_eq(do_text(k, ino, fh, 4, " and more"), 0);
        ck_assert_int_eq(do_flush(k, ino, fh), 0);
        ck_assert_uint_eq(k->submits, 2);
        assert_content(k, "f.tmp.7", "half and more");
        do_release(k, ino, fh);
        end(k);
}
END_TEST

START_TEST(a_private_name_is_ordinary_where_a_promise_needs_it) {
        enum { OTHER_FILES, EMPTY_DIRECTORY, OLDER_MEMBER };
        struct fake *k = begin(FAKE_AT_ONCE);
        const uint64_t dir = do_mkdir(k, INO_ROOT, "d", 0755);
        uint64_t fh = 0;

        if (_i != EMPTY_DIRECTORY)
                (void)do_mkdir(k, dir, "other", 0755);
        k->hides_adoptions = _i == OLDER_MEMBER;
        const uint64_t ino = create_with_own_pid(k, dir, &fh);
        ck_assert_uint_eq(fake_lookup(k, dir, "f.tmp.7"), _i == OTHER_FILES ? 0 : ino);
        ck_assert_int_eq(do_flush(k, ino, fh), 0);
        do_release(k, ino, fh);
        end(k);
}
END_TEST

START_TEST(a_close_fails_if_the_directory_is_gone) {
        struct fake *k = begin(FAKE_AT_ONCE);
        const uint64_t dir = do_mkdir(k, INO_ROOT, "d", 0755);
        struct op removal = {.kind = OP_RMDIR, .unlink = {dir, name_of("other")}};
        uint64_t fh = 0;

        (void)do_mkdir(k, dir, "other", 0755);
        const uint64_t ino = start(k, dir, "f.tmp", "bytes", &fh);
        ck_assert_int_eq(fake_remote(k, &removal).error, 0);
        removal = (struct op){.kind = OP_RMDIR, .unlink = {INO_ROOT, name_of("d")}};
        ck_assert_int_eq(fake_remote(k, &removal).error, 0);
        ck_assert_int_eq(do_flush(k, ino, fh), -ESTALE);
        do_release(k, ino, fh);
        end(k);
}
END_TEST

START_TEST(a_rename_waits_for_the_publication) {
        struct fake *k = begin(FAKE_BY_HAND);
        uint64_t fh = 0;
        const uint64_t ino = start(k, INO_ROOT, "f.tmp", "bytes", &fh);
        struct answer a;

        fake_advance(k, 1000);
        k->refuse = _i ? -EROFS : 0;
        answer_init(k, &a);
        fs_rename(k->fs, &root_caller, INO_ROOT, "f.tmp", INO_ROOT, "f", 0, &a.reply);
        ck_assert_uint_eq(k->submits, 1);
        fake_apply(k);
        ck_assert_uint_eq(shown(k, "f.tmp"), ino);
        k->refuse = 0;
        fake_all(k);
        ck_assert(answer_there(&a) && a.error == 0);
        ck_assert_uint_eq(k->kinds[OP_RENAME], 1);
        assert_content(k, "f", "bytes");
        ck_assert_uint_eq(shown(k, "f.tmp"), 0);
        do_release(k, ino, fh);
        end(k);
}
END_TEST

START_TEST(an_fsync_outlasts_a_refused_rename) {
        struct fake *k = begin(FAKE_BY_HAND);
        uint64_t fh, ino = do_create(k, INO_ROOT, "f.tmp", 0644, &fh);
        struct answer renamed, synced;

        (void)remote_create(k, "f");
        ck_assert_int_eq(do_text(k, ino, fh, 0, "bytes"), 0);
        answer_init(k, &renamed);
        answer_init(k, &synced);
        fs_rename(k->fs, &root_caller, INO_ROOT, "f.tmp", INO_ROOT, "f", RENAME_NOREPLACE,
                  &renamed.reply);
        fs_fsync(k->fs, ino, fh, false, &synced.reply);
        fake_all(k);
        ck_assert_int_eq(renamed.error, -EEXIST);
        ck_assert(answer_there(&synced) && synced.error == 0 && k->barriers == 1);
        assert_content(k, "f.tmp", "bytes");
        do_release(k, ino, fh);
        end(k);
}
END_TEST

START_TEST(a_failed_publication_is_tried_again) {
        struct fake *k = begin(FAKE_AT_ONCE);
        uint64_t fh, ino = do_create(k, INO_ROOT, "f.tmp", 0644, &fh);

        ck_assert_int_eq(do_text(k, ino, fh, 0, "bytes"), 0);
        k->refuse = -ENOSPC;
        ck_assert_int_eq(do_fsync(k, ino, fh), -ENOSPC);
        do_release(k, ino, fh);
        for (int second = 0; second < 200; second++)
                fake_advance(k, 1000);
        ck_assert_uint_eq(k->submits, 9); /* after 1, 3, 7 ... 127 and 191 s */
        k->refuse = 0;
        k->not_writable = -EROFS;
        fake_advance(k, 64000);
        ck_assert_uint_eq(k->submits, 9);
        k->not_writable = 0;
        fake_advance(k, 1000);
        assert_content(k, "f.tmp", "bytes");
        end(k);
}
END_TEST

/* The publication ends with EIO. Case 1: it is applied later, with the content of that time. */
START_TEST(writes_after_an_unknown_outcome_are_kept) {
        struct fake *k = begin(FAKE_AT_ONCE);
        uint64_t fh, ino = do_create(k, INO_ROOT, "f.tmp", 0644, &fh);
        struct op late = {.kind = OP_ADOPT,
                          .adopt = {ino,
                                    INO_ROOT,
                                    name_of("f.tmp"),
                                    {.mode = S_IFREG | 0644},
                                    NULL,
                                    0,
                                    ADOPT_PUBLISH},
                          .payload = {.raw_len = 3, .data = (const uint8_t *)"old", .len = 3}};
        struct answer closed;

        ck_assert_int_eq(do_text(k, ino, fh, 0, "old"), 0);
        k->refuse = -EIO;
        ck_assert_int_eq(do_flush(k, ino, fh), -EIO);
        k->refuse = 0;
        k->mode = FAKE_BY_HAND;
        ck_assert_int_eq(do_text(k, ino, fh, 3, " and new"), 0);
        answer_init(k, &closed);
        fs_flush(k->fs, &root_caller, ino, fh, 0, &closed.reply);
        if (_i)
                ck_assert_int_eq(fake_remote(k, &late).error, 0);
        fake_all(k);
        ck_assert(answer_there(&closed) && closed.error == 0);
        k->mode = FAKE_AT_ONCE;
        do_release(k, ino, fh);
        ck_assert_int_eq(do_rename(k, INO_ROOT, "f.tmp", INO_ROOT, "f", 0), 0);
        assert_content(k, "f", "old and new");
        ck_assert_uint_eq(shown(k, "f.tmp"), 0);
        end(k);
}
END_TEST

START_TEST(the_name_of_a_clash_is_given_up_in_the_end) {
        struct fake *k = begin(FAKE_AT_ONCE);
        uint64_t fh = 0;
        const uint64_t ours = start(k, INO_ROOT, "f.tmp", "ours", &fh);
        const uint64_t theirs = remote_create(k, "f.tmp");
        char aside[LIMIT_NAME + 1];
        struct fs_entry e;

        ck_assert_int_eq(do_flush(k, ours, fh), -EEXIST);
        do_release(k, ours, fh);
        assert_content(k, temp_names_aside(name_of("f.tmp"), ours, aside).text, "ours");
        ck_assert_int_eq(do_lookup(k, INO_ROOT, "f.tmp", &e), 0);
        ck_assert(e.ino == ours && !e.cacheable);
        (void)prepare(k, "g.tmp", "third");
        ck_assert_int_eq(do_rename(k, INO_ROOT, "g.tmp", INO_ROOT, "f.tmp", 0), -EBUSY);
        if (_i)
                ck_assert_int_eq(do_unlink(k, INO_ROOT, "f.tmp"), 0);
        fake_advance(k, 59999);
        ck_assert_uint_eq(shown(k, "f.tmp"), _i ? theirs : ours);
        fake_advance(k, 1);
        ck_assert_uint_eq(shown(k, "f.tmp"), theirs);
        ck_assert_uint_eq(shown(k, aside), _i ? 0 : ours);
        end(k);
}
END_TEST

START_TEST(a_number_of_a_lost_history_never_names_another_file) {
        struct fake *k = begin(FAKE_AT_ONCE);
        uint64_t fh, ino = do_create(k, INO_ROOT, "f.tmp", 0644, &fh);

        ck_assert_int_eq(do_text(k, ino, fh, 0, "bytes"), 0);
        fake_other_history(k, 5, UINT64_MAX, NULL);
        ck_assert_uint_eq(fake_lookup(k, INO_ROOT, "1"), ino);
        ck_assert_uint_eq(shown(k, "f.tmp"), 0);
        ck_assert_int_eq(do_flush(k, ino, fh), -ESTALE);
        do_release(k, ino, fh);
        fake_advance(k, 1000);
        ck_assert_uint_eq(k->submits, 0);
        assert_content(k, "1", "");
        end(k);
}
END_TEST

START_TEST(the_table_is_bounded) {
        struct fake *k = begin(FAKE_AT_ONCE);
        char name[32];

        for (unsigned i = 0; i <= LIMIT_TEMP_FILES; i++) {
                (void)snprintf(name, sizeof(name), "%u.tmp", i);
                uint64_t fh = 0;
                const uint64_t ino = start(k, INO_ROOT, name, name, &fh);
                do_release(k, ino, fh);
                ck_assert_uint_eq(k->kinds[OP_CREATE], i == LIMIT_TEMP_FILES);
        }
        fake_advance(k, 1000);
        ck_assert_uint_eq(k->kinds[OP_ADOPT], LIMIT_TEMP_FILES);
        assert_content(k, "77.tmp", "77.tmp");
        end(k);
}
END_TEST

static void *replace_often(void *ctx) {
        struct fake *k = ctx;
        static _Atomic unsigned threads;
        unsigned id = atomic_fetch_add(&threads, 1);
        char name[32], target[32], text[32];

        (void)snprintf(name, sizeof(name), "%u.tmp", id);
        (void)snprintf(target, sizeof(target), "%u", id);
        for (unsigned i = 0; i < 300; i++) {
                (void)snprintf(text, sizeof(text), "%u of %u", i, id);
                (void)prepare(k, name, text);
                if (i % 7 == id % 7)
                        fs_flush_gathered(k->fs); /* publishes those of the other threads too */
                if (i % 5 == 0) {
                        ck_assert_int_eq(do_unlink(k, INO_ROOT, name), 0);
                        continue;
                }
                ck_assert_int_eq(do_rename(k, INO_ROOT, name, INO_ROOT, target, 0), 0);
                assert_content(k, target, text);
        }
        return NULL;
}

START_TEST(publications_race_with_writers) {
        struct fake *k = fake_new(FAKE_THREAD);
        pthread_t threads[4];

        ck_assert_int_eq(set(k, "temp_names", "*.tmp"), 0);
        for (size_t i = 0; i < ARRAY_LEN(threads); i++)
                ck_assert_int_eq(pthread_create(&threads[i], NULL, replace_often, k), 0);
        for (size_t i = 0; i < ARRAY_LEN(threads); i++)
                ck_assert_int_eq(pthread_join(threads[i], NULL), 0);
        ck_assert_uint_eq(k->kinds[OP_CREATE], 0);
        end(k);
}
END_TEST

/* The node is cut off just after it has admitted the call. */
START_TEST(a_rename_does_not_succeed_in_a_directory_that_was_moved_away) {
        struct fake *k = begin(FAKE_BY_HAND);
        const uint64_t dir = do_mkdir(k, INO_ROOT, "d", 0755);
        uint64_t fh = 0;
        const bool moves = _i;
        struct op move = {.kind = OP_RENAME,
                          .rename = {.parent = INO_ROOT,
                                     .name = name_of("d"),
                                     .new_parent = INO_ROOT,
                                     .new_name = name_of("old")}};
        struct answer a;

        (void)do_mkdir(k, dir, "other", 0755);
        const uint64_t ino = start(k, dir, "f.tmp", "bytes", &fh);
        answer_init(k, &a);
        fs_rename(k->fs, &root_caller, dir, "f.tmp", dir, "f", 0, &a.reply);
        k->catching_up = true;
        ck_assert_int_eq(moves ? fake_remote(k, &move).error : 0, 0);
        k->catching_up = false;
        k->epoch += moves;
        fake_all(k);
        ck_assert_int_eq(a.error, moves ? -ESTALE : 0);
        ck_assert_int_eq(fake_lookup(k, dir, "f") != 0, !moves);
        if (moves) /* the file is still there for another try */
                ck_assert_int_eq(do_rename(k, dir, "f.tmp", dir, "f", 0), 0);
        do_release(k, ino, fh);
        end(k);
}
END_TEST

static uint64_t echoes_of(struct fake *k, struct fs_call call) {
        const uint64_t before = k->datagram_echoes + (k->echo_trips / 2);
        struct answer a;

        call.caller = root_caller;
        answer_init(k, &a);
        fs_call(k->fs, &call, &a.reply);
        fake_all(k);
        ck_assert(answer_there(&a) && (a.kind != ANSWER_ERR || a.error == 0));
        if (call.kind == CALL_CREATE) {
                ck_assert_int_eq(do_flush(k, a.entry.ino, a.open.fh), 0);
                do_release(k, a.entry.ino, a.open.fh);
        }
        return k->datagram_echoes + (k->echo_trips / 2) - before;
}

START_TEST(a_replace_after_a_pause_needs_one_echo) {
        struct fake *k = begin(FAKE_BY_HAND);
        const struct fs_call create = {.kind = CALL_CREATE,
                                       .ino = INO_ROOT,
                                       .name = "f.tmp",
                                       .mode = S_IFREG | 0644,
                                       .flags = O_WRONLY};
        const struct fs_call rename = {.kind = CALL_RENAME,
                                       .ino = INO_ROOT,
                                       .name = "f.tmp",
                                       .other = INO_ROOT,
                                       .target = "f"};

        k->has_datagrams = true;
        fake_advance(k, 60000);
        fake_all(k);
        ck_assert_uint_eq(echoes_of(k, create), 1);
        ck_assert_uint_eq(echoes_of(k, rename), 0);
        end(k);
}
END_TEST

static Suite *suite_temp(void) {
        Suite *s = suite_create("temp");
        TCase *c = tcase_create("temp");

        tcase_add_test(c, needs_feature_level_2);
        tcase_add_loop_test(c, a_close_waits_for_the_publication, 0, 2);
        tcase_add_test(c, an_open_file_is_published_without_its_writes);
        tcase_add_loop_test(c, a_private_name_is_ordinary_where_a_promise_needs_it, 0, 3);
        tcase_add_test(c, a_close_fails_if_the_directory_is_gone);
        tcase_add_loop_test(c, a_rename_waits_for_the_publication, 0, 2);
        tcase_add_loop_test(c, a_rename_does_not_succeed_in_a_directory_that_was_moved_away, 0, 2);
        tcase_add_test(c, a_replace_after_a_pause_needs_one_echo);
        tcase_add_test(c, an_fsync_outlasts_a_refused_rename);
        tcase_add_test(c, a_failed_publication_is_tried_again);
        tcase_add_loop_test(c, writes_after_an_unknown_outcome_are_kept, 0, 2);
        tcase_add_loop_test(c, the_name_of_a_clash_is_given_up_in_the_end, 0, 2);
        tcase_add_test(c, a_number_of_a_lost_history_never_names_another_file);
        tcase_add_test(c, the_table_is_bounded);
        tcase_add_test(c, publications_race_with_writers);
        suite_add_tcase(s, c);
        return s;
}
UNIT_SUITE(suite_temp)
