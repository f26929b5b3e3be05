/* test_reclaim.c: which locks and claims come back after the node was excluded. */
#include "core/mapping_claim.h"
#include "fs/refused.h"
#include "lock_scene.h"
#include "unit.h"

static struct locks_usage usage(struct fake *k) {
        struct locks_usage u;

        locks_usage(shared_state_read(k->state)->locks, &u);
        shared_state_done_read(k->state);
        return u;
}

static bool table_has(struct fake *k, uint64_t ino, uint64_t owner, uint32_t flags, uint64_t start,
                      uint64_t end) {
        const struct lock_owner o = {1, 1, owner};
        const bool has =
                locks_cover(shared_state_read(k->state)->locks, ino, &o, flags, start, end);

        shared_state_done_read(k->state);
        return has;
}

static bool has_flock(const struct scene *s) {
        return table_has(s->k, s->lock, s->lock_fh, LOCK_WHOLE | LOCK_EXCLUSIVE, 0, UINT64_MAX);
}

static void leave(const struct scene *s) {
        s->k->not_writable = -EROFS;
        exclude_node(s->k);
}

static void rejoin(const struct scene *s) {
        s->k->not_writable = 0;
        fs_locks_stable(s->k->fs, fake_seq(s->k));
}

static size_t fenced(const struct scene *s) {
        cleanup_free struct fs_fenced *all = NULL;

        return fs_list_fenced(s->k->fs, &all);
}

static void expect_back(const struct scene *s) {
        ck_assert(has_flock(s));
        ck_assert_uint_eq(fenced(s), 0);
        ck_assert_int_eq(mkdir_as(s, &child, "made"), 0);
}

static void expect_fenced(const struct scene *s) {
        fake_advance(s->k, 2000);
        fake_all(s->k);
        ck_assert(!has_flock(s));
        ck_assert_uint_eq(fenced(s), 1);
        ck_assert_int_eq(mkdir_as(s, &child, "refused"), -EIO);
}

static void rename_elsewhere(struct fake *k, const char *from, const char *to) {
        struct op op = {.kind = OP_RENAME,
                        .rename = {.parent = INO_ROOT,
                                   .name = {from, strlen(from)},
                                   .new_parent = INO_ROOT,
                                   .new_name = {to, strlen(to)}}};

        ck_assert_int_eq(fake_remote(k, &op).error, 0);
}

START_TEST(locks_that_nobody_took_come_back_as_they_were) {
        struct scene s = scene_new();

        ck_assert_int_eq(lock_range(&s, F_RDLCK, 0, 9), 0);
        ck_assert_int_eq(lock_range(&s, F_WRLCK, 20, 29), 0);
        leave(&s);
        lock_elsewhere(s.k, s.data, 0, 0, 9);
        lock_elsewhere(s.k, s.data, LOCK_EXCLUSIVE, 10, 19);
        lock_elsewhere(s.k, s.lock, LOCK_EXCLUSIVE, 0, TO_EOF); /* the other kind */
        ck_assert_uint_eq(usage(s.k).ranges + usage(s.k).flocks, 0);
        rejoin(&s);
        expect_back(&s);
        ck_assert(table_has(s.k, s.data, s.data_fh, 0, 0, 9));
        ck_assert(!table_has(s.k, s.data, s.data_fh, LOCK_EXCLUSIVE, 0, 9));
        ck_assert(table_has(s.k, s.data, s.data_fh, LOCK_EXCLUSIVE, 20, 29));
        ck_assert_uint_eq(usage(s.k).ranges, 2);
        fake_free(s.k);
}
END_TEST

enum {
        SHARED_LOCK,
        QUEUED_LOCK,
        REMOVED,
        REPLACED,
        MOVED,
        MOVED_BEFORE,
        DIRECTORY_MOVED,
        TAKEOVER
};

START_TEST(what_the_node_has_missed_keeps_the_holder_fenced) {
        struct scene s = scene_new();
        struct op wait = {.kind = OP_LOCK,
                          .lock = {s.lock, 50, LOCK_WHOLE | LOCK_WAIT, 0, UINT64_MAX}};

        if (_i == DIRECTORY_MOVED)
                ck_assert_int_eq(do_rename(s.k, INO_ROOT, "lock",
                                           do_mkdir(s.k, INO_ROOT, "d", 0700), "l", 0),
                                 0);
        if (_i == QUEUED_LOCK)
                ck_assert_int_eq(fake_remote(s.k, &wait).error, 0);
        if (_i == MOVED_BEFORE)
                rename_elsewhere(s.k, "lock", "old");
        leave(&s);
        wait.kind = OP_UNLOCK;
        wait.lock.flags = LOCK_WHOLE;
        if (_i == SHARED_LOCK)
                lock_elsewhere(s.k, s.lock, LOCK_WHOLE, 0, UINT64_MAX);
        else if (_i == QUEUED_LOCK)
                ck_assert_int_eq(fake_remote(s.k, &wait).error, 0);
        else if (_i == REMOVED)
                fake_remote_unlink(s.k, INO_ROOT, "lock");
        else if (_i == REPLACED)
                rename_elsewhere(s.k, "data", "lock");
        else if (_i == MOVED || _i == DIRECTORY_MOVED)
                rename_elsewhere(s.k, _i == MOVED ? "lock" : "d", "old");
        else if (_i == TAKEOVER)
                fake_other_history(s.k, 2, UINT64_MAX, NULL);
        rejoin(&s);
        expect_fenced(&s);
        fake_free(s.k);
}
END_TEST

START_TEST(a_move_that_the_holder_has_worked_past_does_not_count) {
        struct scene s = scene_new();

        rename_elsewhere(s.k, "lock", "moved");
        ck_assert_int_eq(mkdir_as(&s, &child, "a"), 0);
        leave(&s);
        rejoin(&s);
        expect_back(&s);
        fake_free(s.k);
}
END_TEST

/* 0: before the node knows of its exclusion. */
START_TEST(a_lost_write_keeps_the_holder_fenced) {
        struct scene s = scene_new();

        ck_assert_int_eq(write_as(&s, &child, s.data_fh, "new"), 0);
        if (_i == 1)
                leave(&s);
        s.k->refuse = -EROFS;
        ck_assert_int_eq(do_flush(s.k, s.data, s.data_fh), -EROFS);
        s.k->refuse = 0;
        if (_i == 0)
                leave(&s);
        rejoin(&s);
        expect_fenced(&s);
        fake_free(s.k);
}
END_TEST

START_TEST(a_write_under_a_lock_outlasts_a_long_absence) {
        struct scene s = scene_in_cluster();

        ck_assert_int_eq(lock_range(&s, F_WRLCK, 0, 0), 0);
        ck_assert_int_eq(write_as(&s, &child, s.data_fh, "new"), 0);
        leave(&s);
        for (int i = 0; i < 60; i++)
                fake_advance(s.k, 1000);
        rejoin(&s);
        ck_assert_int_eq(do_fsync(s.k, s.data, s.data_fh), 0);
        expect_data(&s, "new");
        ck_assert_uint_eq(fenced(&s), 0);
        fake_free(s.k);
}
END_TEST

START_TEST(a_write_that_was_on_its_way_waits_for_the_lock) {
        struct scene s = scene_new();
        struct answer closed;
        char in_tree[8];

        s.k->mode = FAKE_BY_HAND;
        ck_assert_int_eq(write_as(&s, &child, s.data_fh, "new"), 0);
        answer_init(s.k, &closed);
        fs_flush(s.k->fs, &child, s.data, s.data_fh, 0, &closed.reply);
        exclude_node(s.k);
        fake_apply(s.k);
        fake_answer(s.k);
        fake_content(s.k, s.data, in_tree, sizeof(in_tree));
        ck_assert_str_eq(in_tree, "old");
        ck_assert(!answer_there(&closed));
        if (_i == 1)
                contest_file(s.k, s.lock);
        ck_assert_int_eq(finish(s.k, &closed), _i == 0 ? 0 : -EIO);
        expect_data(&s, _i == 0 ? "new" : "old");
        ck_assert(has_flock(&s) == (_i == 0));
        fake_free(s.k);
}
END_TEST

/* The request has been sent when the other node's lock is ordered before it. */
START_TEST(a_lock_that_is_granted_too_late_is_released_again) {
        struct scene s = scene_new();
        struct op again = {.kind = OP_LOCK,
                           .lock = {s.lock, s.lock_fh, LOCK_WHOLE | LOCK_EXCLUSIVE, 0, UINT64_MAX}};

        s.k->mode = FAKE_BY_HAND;
        leave(&s);
        rejoin(&s);
        contest_file(s.k, s.lock);
        ck_assert_int_eq(fake_own(s.k, &again).error, 0);
        fake_all(s.k);
        expect_fenced(&s);
        fake_free(s.k);
}
END_TEST

START_TEST(a_second_exclusion_before_the_answer_is_noticed) {
        struct scene s = scene_new();

        s.k->mode = FAKE_BY_HAND;
        leave(&s);
        rejoin(&s);
        fake_apply(s.k);
        exclude_node(s.k);
        if (_i == 1)
                contest_file(s.k, s.lock);
        fake_all(s.k);
        if (_i == 0)
                expect_back(&s);
        else
                expect_fenced(&s);
        fake_free(s.k);
}
END_TEST

START_TEST(a_request_that_fails_is_repeated) {
        struct scene s = scene_new();

        s.k->mode = FAKE_BY_HAND;
        leave(&s);
        rejoin(&s);
        s.k->refuse = s.k->not_writable = -EROFS;
        fake_all(s.k);
        ck_assert(!has_flock(&s));
        s.k->refuse = s.k->not_writable = 0;
        fake_advance(s.k, 1000);
        fake_all(s.k);
        expect_back(&s);
        fake_free(s.k);
}
END_TEST

START_TEST(what_was_unlocked_meanwhile_stays_free) {
        struct scene s = scene_new();

        ck_assert_int_eq(lock_range(&s, F_WRLCK, 0, 19), 0);
        leave(&s);
        ck_assert_int_eq(flock_as(&s, s.lock_fh, F_UNLCK), 0);
        ck_assert_int_eq(lock_range(&s, F_UNLCK, 10, 19), 0);
        lock_elsewhere(s.k, s.data, LOCK_EXCLUSIVE, 10, 19);
        rejoin(&s);
        ck_assert_uint_eq(usage(s.k).flocks, 0);
        ck_assert(table_has(s.k, s.data, s.data_fh, LOCK_EXCLUSIVE, 0, 9));
        ck_assert(!table_has(s.k, s.data, s.data_fh, 0, 10, 10));
        ck_assert_int_eq(mkdir_as(&s, &child, "made"), 0);
        fake_free(s.k);
}
END_TEST

START_TEST(a_write_does_not_outlast_the_range_that_it_was_made_under) {
        struct scene s = scene_new();
        struct fs_lock_range range = {.start = 0, .end = 9, .type = F_UNLCK};
        struct answer unlocked;

        ck_assert_int_eq(lock_range(&s, F_WRLCK, 0, 19), 0);
        s.k->mode = FAKE_BY_HAND;
        ck_assert_int_eq(write_as(&s, &root_caller, s.data_fh, "new"), 0);
        answer_init(s.k, &unlocked);
        fs_setlk(s.k->fs, &root_caller, s.data, s.data_fh, s.data_fh, &range, false,
                 &unlocked.reply);
        exclude_node(s.k);
        lock_elsewhere(s.k, s.data, LOCK_EXCLUSIVE, 0, 9);
        rejoin(&s);
        ck_assert_int_eq(finish(s.k, &unlocked), 0);
        expect_data(&s, "old");
        ck_assert_int_eq(mkdir_as(&s, &child, "refused"), -EIO);
        fake_free(s.k);
}
END_TEST

START_TEST(the_owners_next_request_comes_after_its_old_lock) {
        struct scene s = scene_new();

        ck_assert_int_eq(lock_range(&s, F_RDLCK, 0, 9), 0);
        s.k->mode = FAKE_BY_HAND;
        exclude_node(s.k);
        ck_assert_int_eq(lock_range(&s, F_WRLCK, 0, 9), 0);
        ck_assert(table_has(s.k, s.data, s.data_fh, LOCK_EXCLUSIVE, 0, 9));
        expect_back(&s);
        fake_free(s.k);
}
END_TEST

static int store(const struct scene *s, const char *text) {
        struct answer a;

        answer_init(s->k, &a);
        fs_write(s->k->fs, &stranger, s->data, s->data_fh, 0, text, strlen(text), 0, false, true,
                 &a.reply);
        return a.kind == ANSWER_ERR ? a.error : 0;
}

enum { UNTOUCHED, WRITTEN, LOCKED, N_MAPPED_CASES };

START_TEST(a_mapping_goes_on_unless_another_node_used_the_file) {
        struct scene s = scene_in_cluster();

        ck_assert_int_eq(lock_range(&s, F_RDLCK, 0, 0), 0);
        ck_assert_int_eq(store(&s, "one"), 0);
        ck_assert_int_eq(do_fsync(s.k, s.data, s.data_fh), 0);
        leave(&s);
        ck_assert_int_eq(store(&s, "two"), 0);
        for (int i = 0; i < 40; i++) /* longer than a write(2) is kept */
                fake_advance(s.k, 1000);
        if (_i == WRITTEN)
                fake_remote_write(s.k, s.data, 0, 3, 0, "far");
        else if (_i == LOCKED)
                lock_elsewhere(s.k, s.data, 0, 0, 0);
        rejoin(&s);
        ck_assert_int_eq(do_fsync(s.k, s.data, s.data_fh) < 0, _i != UNTOUCHED);
        expect_data(&s, (const char *[]){"two", "far", "one"}[_i]);
        ck_assert_int_eq(store(&s, "new"), _i == UNTOUCHED ? 0 : -EIO);
        ck_assert(table_has(s.k, s.data, MAPPING_OWNER, LOCK_EXCLUSIVE, MAPPING_CLAIMED,
                            MAPPING_STORED) == (_i == UNTOUCHED));
        ck_assert(table_has(s.k, s.data, s.data_fh, 0, 0, 0) == (_i == UNTOUCHED));
        fake_free(s.k);
}
END_TEST

/* As SQLite does. 0: the timer has not sent the page yet. */
START_TEST(record_locks_during_an_absence_cost_no_page) {
        struct scene s = scene_in_cluster();

        ck_assert_int_eq(lock_range(&s, F_RDLCK, 0, 0), 0);
        ck_assert_int_eq(lock_range(&s, F_WRLCK, 5, 5), 0);
        ck_assert_int_eq(store(&s, "one"), 0);
        ck_assert_int_eq(do_fsync(s.k, s.data, s.data_fh), 0);
        s.k->refuse = s.k->not_writable = -EROFS;
        for (int i = 0; i < 3; i++) {
                ck_assert_int_eq(store(&s, "two"), 0);
                fake_advance(s.k, _i == 0 ? 0 : 2000);
                ck_assert_int_eq(lock_range(&s, F_WRLCK, 7, 7), -ENOLCK);
                ck_assert_int_eq(lock_range(&s, F_UNLCK, 5, 5), 0);
        }
        s.k->refuse = 0;
        leave(&s);
        rejoin(&s);
        ck_assert_int_eq(lock_range(&s, F_WRLCK, 7, 7), 0);
        ck_assert_int_eq(do_fsync(s.k, s.data, s.data_fh), 0);
        expect_data(&s, "two");
        ck_assert(!table_has(s.k, s.data, s.data_fh, 0, 5, 5));
        ck_assert_uint_eq(fenced(&s), 0);
        fake_free(s.k);
}
END_TEST

/* The node was never excluded. 0: it is the first store, which is refused at once. */
START_TEST(a_lost_store_fences_those_who_rely_on_the_mapping) {
        struct scene s = scene_in_cluster();

        ck_assert_int_eq(lock_range(&s, F_RDLCK, 0, 0), 0);
        if (_i == 1)
                ck_assert_int_eq(store(&s, "one"), 0);
        s.k->refuse = s.k->not_writable = -EROFS;
        ck_assert_int_eq(store(&s, "two"), _i == 0 ? -EROFS : 0);
        ck_assert_int_lt(do_fsync(s.k, s.data, s.data_fh), 0);
        s.k->refuse = s.k->not_writable = 0;
        ck_assert_int_eq(lock_range(&s, F_WRLCK, 1, 1), -ENOLCK);
        ck_assert_int_eq(mkdir_as(&s, &child, "refused"), -EIO);
        do_release(s.k, s.data, s.data_fh);
        s.data_fh = open_as(&s, &root_caller, s.data);
        ck_assert_int_eq(lock_range(&s, F_WRLCK, 1, 1), 0);
        ck_assert_int_eq(store(&s, "new"), 0);
        ck_assert_int_eq(mkdir_as(&s, &child, "made"), 0);
        fake_free(s.k);
}
END_TEST

static Suite *suite_reclaim(void) {
        const TTest *const tests[] = {locks_that_nobody_took_come_back_as_they_were,
                                      a_move_that_the_holder_has_worked_past_does_not_count,
                                      a_lock_that_is_granted_too_late_is_released_again,
                                      a_request_that_fails_is_repeated,
                                      a_write_under_a_lock_outlasts_a_long_absence,
                                      what_was_unlocked_meanwhile_stays_free,
                                      a_write_does_not_outlast_the_range_that_it_was_made_under,
                                      the_owners_next_request_comes_after_its_old_lock};
        Suite *s = suite_of("reclaim", tests, ARRAY_LEN(tests));
        TCase *c = tcase_create("cases");

        tcase_add_loop_test(c, what_the_node_has_missed_keeps_the_holder_fenced, 0, TAKEOVER + 1);
        tcase_add_loop_test(c, a_lost_write_keeps_the_holder_fenced, 0, 2);
        tcase_add_loop_test(c, a_write_that_was_on_its_way_waits_for_the_lock, 0, 2);
        tcase_add_loop_test(c, a_second_exclusion_before_the_answer_is_noticed, 0, 2);
        tcase_add_loop_test(c, a_mapping_goes_on_unless_another_node_used_the_file, 0,
                            N_MAPPED_CASES);
        tcase_add_loop_test(c, a_lost_store_fences_those_who_rely_on_the_mapping, 0, 2);
        tcase_add_loop_test(c, record_locks_during_an_absence_cost_no_page, 0, 2);
        suite_add_tcase(s, c);
        return s;
}
UNIT_SUITE(suite_reclaim)
