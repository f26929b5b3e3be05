/* test_fencing.c: changes that are made under a lock, when the lock is lost or released. */
#include "lock_scene.h"
#include "unit.h"

START_TEST(a_gathered_write_of_a_child_is_dropped) {
        struct scene s = scene_new();

        ck_assert_int_eq(write_as(&s, &child, s.data_fh, "new"), 0);
        lose_locks(&s);
        expect_data(&s, "old");
        ck_assert_int_eq(do_fsync(s.k, s.data, s.data_fh), -EIO);
        ck_assert_int_eq(flock_as(&s, s.lock_fh, F_WRLCK), 0);
        ck_assert_int_eq(write_as(&s, &child, s.data_fh, "new"), -EIO);
        ck_assert_int_eq(do_flush(s.k, s.data, s.data_fh), -EIO);
        expect_data(&s, "old");
        fake_free(s.k);
}
END_TEST

START_TEST(gathered_writes_depend_on_the_locks_of_each) {
        struct scene s = scene_new();

        ck_assert_int_eq(write_as(&s, &child, s.data_fh, "new"), 0);
        ck_assert_int_eq(
                lock_range_as(&s, &stranger, s.lock, open_as(&s, &stranger, s.lock), F_WRLCK, 0, 9),
                0);
        ck_assert_int_eq(write_as(&s, &stranger, s.data_fh, "two"), 0);
        exclude_node(s.k);
        lock_elsewhere(s.k, s.lock, LOCK_EXCLUSIVE, 0, 9); /* the flock comes back */
        ck_assert_int_eq(do_fsync(s.k, s.data, s.data_fh), -EIO);
        expect_data(&s, "old");
        fake_free(s.k);
}
END_TEST

START_TEST(submitted_changes_are_fenced_even_if_the_lock_is_back) {
        struct scene s = scene_new();
        struct answer closed;
        struct answer renamed;
        struct answer unlocked;

        s.k->mode = FAKE_BY_HAND;
        ck_assert_int_eq(write_as(&s, &child, s.data_fh, "new"), 0);
        answer_init(s.k, &closed);
        fs_flush(s.k->fs, &child, s.data, s.data_fh, 0, &closed.reply);
        answer_init(s.k, &renamed);
        fs_rename(s.k->fs, &child, INO_ROOT, "data", INO_ROOT, "moved", 0, &renamed.reply);
        answer_init(s.k, &unlocked);
        fs_flock(s.k->fs, &root_caller, s.lock, s.lock_fh, s.lock_fh, F_UNLCK, false,
                 &unlocked.reply);
        lose_locks(&s);
        ck_assert_int_eq(flock_as(&s, s.lock_fh, F_WRLCK), 0);
        ck_assert_int_eq(finish(s.k, &closed), -EIO);
        ck_assert_int_eq(finish(s.k, &renamed), -EIO);
        ck_assert_int_eq(finish(s.k, &unlocked), 0);
        ck_assert_uint_eq(fake_lookup(s.k, INO_ROOT, "data"), s.data);
        expect_data(&s, "old");
        fake_free(s.k);
}
END_TEST

START_TEST(other_processes_are_not_fenced) {
        struct scene s = scene_new();

        ck_assert_int_eq(write_as(&s, &stranger, s.data_fh, "new"), 0);
        lose_locks(&s);
        ck_assert_int_eq(do_flush(s.k, s.data, s.data_fh), 0);
        expect_data(&s, "new");
        ck_assert_int_eq(mkdir_as(&s, &stranger, "a"), 0);
        ck_assert_int_eq(mkdir_as(&s, &child, "b"), -EIO);
        ck_assert_int_eq(do_truncate(s.k, s.data, 0, 0), -EIO);
        ck_assert_int_eq(do_unlink(s.k, INO_ROOT, "lock"), -EIO);
        do_release(s.k, s.lock, s.lock_fh);
        ck_assert_int_eq(mkdir_as(&s, &child, "b"), 0);
        fake_free(s.k);
}
END_TEST

START_TEST(a_new_lock_on_the_file_supersedes_a_lost_one) {
        struct scene s = scene_new();

        lose_locks(&s);
        ck_assert_int_eq(flock_as(&s, do_open(s.k, s.lock, O_RDWR), F_WRLCK), 0);
        ck_assert_int_eq(write_as(&s, &child, s.data_fh, "new"), 0);
        ck_assert_int_eq(do_text(s.k, s.lock, s.lock_fh, 0, "x"), -EIO);
        fake_free(s.k);
}
END_TEST

START_TEST(a_takeover_without_the_lock_fences) {
        struct scene s = scene_new();

        ck_assert_int_eq(do_fsync(s.k, s.data, s.data_fh), 0);
        uint64_t fh = do_open(s.k, s.data, O_WRONLY);
        ck_assert_int_eq(write_as(&s, &child, fh, "new"), 0);
        fake_other_history(s.k, 2, UINT64_MAX, NULL);
        ck_assert_int_eq(do_flush(s.k, s.data, fh), -EIO);
        ck_assert_int_eq(mkdir_as(&s, &child, "b"), -EIO);
        fake_free(s.k);
}
END_TEST

START_TEST(an_unlock_comes_after_writes_to_other_files) {
        struct scene s = scene_new();
        struct answer unlocked;

        s.k->mode = FAKE_BY_HAND;
        ck_assert_int_eq(write_as(&s, &child, s.data_fh, "new"), 0);
        answer_init(s.k, &unlocked);
        fs_flock(s.k->fs, &root_caller, s.lock, s.lock_fh, s.lock_fh, F_UNLCK, false,
                 &unlocked.reply);
        fake_apply(s.k);
        expect_data(&s, "new");
        ck_assert_uint_eq(s.k->kinds[OP_UNLOCK], 0);
        ck_assert_int_eq(finish(s.k, &unlocked), 0);
        ck_assert_uint_eq(s.k->kinds[OP_UNLOCK], 1);
        fake_free(s.k);
}
END_TEST

/* As SQLite does: it reads under a shared lock, takes further bytes, and then upgrades. */
START_TEST(more_locks_do_not_make_up_for_a_lost_range) {
        struct scene s = scene_new();

        do_release(s.k, s.lock, s.lock_fh);
        ck_assert_int_eq(lock_range(&s, F_RDLCK, 2, 511), 0);
        lose_locks(&s);
        ck_assert_int_eq(lock_range(&s, F_WRLCK, 1, 1), 0);
        ck_assert_int_eq(lock_range(&s, F_WRLCK, 2, 511), 0);
        ck_assert_int_eq(lock_range(&s, F_UNLCK, 1, 1), 0);
        ck_assert_int_eq(write_as(&s, &root_caller, s.data_fh, "new"), -EIO);
        ck_assert_int_eq(lock_range(&s, F_UNLCK, 0, TO_EOF), 0);
        ck_assert_int_eq(write_as(&s, &root_caller, s.data_fh, "new"), 0);
        fake_free(s.k);
}
END_TEST

START_TEST(every_lost_byte_must_be_locked_again) {
        for (int reopens = 0; reopens < 2; reopens++) {
                struct scene s = scene_new();
                uint64_t fh = reopens ? do_open(s.k, s.data, O_RDWR) : s.data_fh;

                do_release(s.k, s.lock, s.lock_fh);
                ck_assert_int_eq(lock_range(&s, F_WRLCK, 0, 5), 0);
                lose_locks(&s);
                ck_assert_int_eq(lock_range_as(&s, &root_caller, s.data, fh, F_WRLCK, 2, 3), 0);
                ck_assert_int_eq(mkdir_as(&s, &child, "a"), -EIO);
                ck_assert_int_eq(lock_range_as(&s, &root_caller, s.data, fh, F_WRLCK, 4, TO_EOF),
                                 0);
                ck_assert_int_eq(write_as(&s, &root_caller, fh, "new"), -EIO);
                ck_assert_int_eq(lock_range_as(&s, &root_caller, s.data, fh, F_WRLCK, 0, 1), 0);
                ck_assert_int_eq(write_as(&s, &root_caller, fh, "new"), 0);
                fake_free(s.k);
        }
}
END_TEST

START_TEST(a_record_lock_does_not_make_up_for_a_lost_flock) {
        struct scene s = scene_new();
        uint64_t fh = do_open(s.k, s.lock, O_RDWR);

        lose_locks(&s);
        ck_assert_int_eq(lock_range_as(&s, &root_caller, s.lock, fh, F_WRLCK, 0, TO_EOF), 0);
        ck_assert_int_eq(mkdir_as(&s, &child, "a"), -EIO);
        ck_assert_int_eq(flock_as(&s, fh, F_WRLCK), 0);
        ck_assert_int_eq(mkdir_as(&s, &child, "a"), 0);
        fake_free(s.k);
}
END_TEST

START_TEST(a_shared_lock_does_not_make_up_for_an_exclusive_one) {
        struct scene s = scene_new();
        uint64_t fh = do_open(s.k, s.lock, O_RDWR);

        lose_locks(&s);
        ck_assert_int_eq(flock_as(&s, fh, F_RDLCK), 0);
        ck_assert_int_eq(mkdir_as(&s, &child, "a"), -EIO);
        ck_assert_int_eq(flock_as(&s, fh, F_WRLCK), 0);
        ck_assert_int_eq(mkdir_as(&s, &child, "a"), 0);
        fake_free(s.k);
}
END_TEST

/* As in `flock DB sqlite3 DB`. */
START_TEST(a_child_needs_the_lock_that_its_parent_lost) {
        struct scene s = scene_new();
        struct answer a;

        lose_locks(&s);
        const uint64_t fh = open_as(&s, &child, s.lock);
        ck_assert_int_eq(lock_range_as(&s, &child, s.lock, fh, F_WRLCK, 0, TO_EOF), 0);
        ck_assert_int_eq(mkdir_as(&s, &child, "a"), -EIO);
        answer_init(s.k, &a);
        fs_flock(s.k->fs, &child, s.lock, fh, fh, F_WRLCK, false, &a.reply);
        ck_assert_int_eq(finish(s.k, &a), 0);
        ck_assert_int_eq(mkdir_as(&s, &child, "a"), 0);
        ck_assert_int_eq(mkdir_as(&s, &root_caller, "b"), -EIO);
        fake_free(s.k);
}
END_TEST

/* With F_SETLK, the owner is the same for all descriptors. */
START_TEST(threads_must_lock_again_through_the_same_open_file) {
        for (int threads = 0; threads < 2; threads++) {
                struct scene s = scene_new();
                struct fs_lock_range range = {.end = 99, .type = F_WRLCK};
                uint64_t fh = do_open(s.k, s.data, O_RDWR);
                struct answer a;

                is_threaded = threads;
                do_release(s.k, s.lock, s.lock_fh);
                ck_assert_int_eq(lock_range(&s, F_WRLCK, 0, 99), 0);
                lose_locks(&s);
                for (int i = 0; i < 2; i++) {
                        answer_init(s.k, &a);
                        fs_setlk(s.k->fs, &root_caller, s.data, fh, s.data_fh, &range, false,
                                 &a.reply);
                        ck_assert_int_eq(finish(s.k, &a), 0);
                }
                ck_assert_int_eq(mkdir_as(&s, &child, "a"), threads ? -EIO : 0);
                ck_assert_int_eq(lock_range(&s, F_WRLCK, 0, 99), 0);
                ck_assert_int_eq(mkdir_as(&s, &child, "b"), 0);
                fake_free(s.k);
        }
}
END_TEST

START_TEST(any_lock_makes_up_for_one_that_version_0_3_0_recorded) {
        struct scene s = scene_new();

        fs_inherit_holder(s.k->fs, &(struct fs_holder){.ino = s.data, .locker = root_caller.pid});
        ck_assert_int_eq(mkdir_as(&s, &child, "a"), -EIO);
        ck_assert_int_eq(lock_range(&s, F_RDLCK, 5, 5), 0);
        ck_assert_int_eq(mkdir_as(&s, &child, "a"), 0);
        fake_free(s.k);
}
END_TEST

/* As F_OFD_SETLK does, through a new open file. */
static uint64_t lock_byte_as(struct scene *s, const struct fs_caller *c, uint64_t byte) {
        const uint64_t fh = open_as(s, c, s->data);

        ck_assert_int_eq(lock_range_as(s, c, s->data, fh, F_WRLCK, byte, byte), 0);
        return fh;
}

START_TEST(after_a_crash_the_locks_of_one_process_count_together) {
        struct scene s = scene_new();

        for (uint64_t byte = 0; byte < 2; byte++)
                fs_inherit_holder(s.k->fs, &(struct fs_holder){.ino = s.data,
                                                               .locker = root_caller.pid,
                                                               .has_range = true,
                                                               .exclusive = true,
                                                               .start = byte,
                                                               .end = byte});
        const uint64_t foreign = lock_byte_as(&s, &stranger, 1);
        const uint64_t first = lock_byte_as(&s, &root_caller, 0);
        ck_assert_int_eq(mkdir_as(&s, &root_caller, "a"), -EIO);
        do_release(s.k, s.data, foreign);
        do_release(s.k, s.data, first);
        (void)lock_byte_as(&s, &root_caller, 1);
        ck_assert_int_eq(mkdir_as(&s, &root_caller, "a"), -EIO);
        (void)lock_byte_as(&s, &root_caller, 0);
        ck_assert_int_eq(mkdir_as(&s, &root_caller, "a"), 0);
        fake_free(s.k);
}
END_TEST

START_TEST(a_log_goes_on_after_the_fence_unless_it_was_locked_itself) {
        struct scene s = scene_new();
        uint64_t log = do_open(s.k, s.data, O_WRONLY | O_APPEND);
        uint64_t locked = do_open(s.k, s.lock, O_WRONLY | O_APPEND);

        ck_assert_int_eq(do_append(s.k, s.data, log, 3, "a"), 0);
        ck_assert_int_eq(do_append(s.k, s.lock, locked, 0, "a"), 0);
        lose_locks(&s);
        for (int i = 0; i < 2; i++)
                ck_assert_int_eq(do_append(s.k, s.data, log, 3, "b"), -EIO);
        do_release(s.k, s.lock, s.lock_fh);
        ck_assert_int_eq(do_append(s.k, s.data, log, 3, "c"), 0);
        for (int i = 0; i < 2; i++)
                ck_assert_int_eq(do_append(s.k, s.lock, locked, 0, "c"), -EIO);
        fake_free(s.k);
}
END_TEST

START_TEST(a_lease_fences_its_command) {
        struct scene s = scene_new();
        struct op take = {.kind = OP_LEASE_TAKE, .lease_take = {.name = {"job", 3}, .owner = 5}};

        do_release(s.k, s.lock, s.lock_fh);
        ck_assert_int_eq(fake_own(s.k, &take).error, 0);
        fs_lease_taken(s.k->fs, 5, root_caller.pid, FS_NO_CONNECTION);
        ck_assert_int_eq(mkdir_as(&s, &child, "a"), 0);
        ck_assert_int_eq(write_as(&s, &child, s.data_fh, "new"), 0);
        lose_locks(&s);
        expect_data(&s, "old");
        ck_assert_int_eq(mkdir_as(&s, &child, "b"), -EIO);
        fs_lease_ended(s.k->fs, 5);
        ck_assert_int_eq(mkdir_as(&s, &child, "b"), 0);
        fake_free(s.k);
}
END_TEST

static Suite *suite_fencing(void) {
        const TTest *const tests[] = {a_gathered_write_of_a_child_is_dropped,
                                      gathered_writes_depend_on_the_locks_of_each,
                                      submitted_changes_are_fenced_even_if_the_lock_is_back,
                                      other_processes_are_not_fenced,
                                      a_new_lock_on_the_file_supersedes_a_lost_one,
                                      a_takeover_without_the_lock_fences,
                                      an_unlock_comes_after_writes_to_other_files,
                                      more_locks_do_not_make_up_for_a_lost_range,
                                      every_lost_byte_must_be_locked_again,
                                      a_record_lock_does_not_make_up_for_a_lost_flock,
                                      a_shared_lock_does_not_make_up_for_an_exclusive_one,
                                      a_child_needs_the_lock_that_its_parent_lost,
                                      threads_must_lock_again_through_the_same_open_file,
                                      any_lock_makes_up_for_one_that_version_0_3_0_recorded,
                                      after_a_crash_the_locks_of_one_process_count_together,
                                      a_log_goes_on_after_the_fence_unless_it_was_locked_itself,
                                      a_lease_fences_its_command};
        return suite_of("fencing", tests, ARRAY_LEN(tests));
}
UNIT_SUITE(suite_fencing)
