/* store_no_room.c: the last of the log while checkpoints fail, and a log with holes. */
#include "store_helper.h"
#include "store_private.h"
#include "unit.h"

#define LOG_SIZE (1 * MIB)
#define LOG      DB "-oplog"

/* --- the verdict */

#define HALF   (8 * MIB)
#define RECORD (256 * KIB)

static const struct {
        bool failed;
        uint64_t left; /* in the log */
        enum space_admission admits;
        bool full;
} zones[] = {
        {false, (2 * RECORD) + MIB, ADMIT_WRITES, false},
        {false, (2 * RECORD) + MIB - 1, ADMIT_WRITES, true},
        {true, (2 * RECORD) + MIB, ADMIT_WRITES, false},
        {true, (2 * RECORD) + MIB - 1, ADMIT_DELETIONS, false},
        {true, 2 * RECORD, ADMIT_DELETIONS, false},
        {true, (2 * RECORD) - 1, ADMIT_BEGUN, false},
        {true, RECORD + OPLOG_PAGE, ADMIT_BEGUN, false},
        {true, RECORD + OPLOG_PAGE - 1, ADMIT_BEGUN, true},
};

START_TEST(the_zones_of_the_log) {
        struct space space = {0};
        struct space_gauges gauges = {.half_size = HALF, .record_max = RECORD};

        gauges.log_used = HALF - zones[_i].left;
        if (zones[_i].failed)
                space_checkpoint_failed(&space, &gauges);
        const struct space_verdict verdict = space_judge(&space, &gauges);
        ck_assert_int_eq(verdict.admits, zones[_i].admits);
        ck_assert_int_eq(verdict.log_is_full, zones[_i].full);
        if (verdict.admits == ADMIT_BEGUN) /* nothing else would end that */
                ck_assert(verdict.may_checkpoint);

        space_checkpoint_succeeded(&space);
        gauges.other_half_free = true;
        ck_assert_int_eq(space_judge(&space, &gauges).admits, ADMIT_WRITES);
        ck_assert(!space_judge(&space, &gauges).log_is_full);
}
END_TEST

/* --- the store */

static errint_t reserve(struct bed *b, uint64_t bytes, bool frees) {
        return b->r.store->ops->reserve(b->r.store, bytes, frees);
}

static void lose_ballast(struct bed *b) {
        (void)ballast_give_up(STORE_OF(b->r.store)->ballast); /* it may be missing already */
        (void)content_shrink(STORE_OF(b->r.store)->content);
        leave_free(b, 0);
}

/* Makes the files "0", "1" and so on, until a write is refused. */
static void write_until_refused(struct bed *b) {
        bed_begin(b, LOG_SIZE);
        lose_ballast(b);
        for (unsigned i = 0; reserve(b, 2000, false) == 0; i++) {
                g_autofree char *name = g_strdup_printf("%u", i);
                bed_file(b, name, 2000);
                if (i == 50)
                        ck_assert_int_eq(rig_checkpoint(&b->r, CHECKPOINT_NORMAL), -ENOSPC);
        }
        ck_assert_int_eq(store_room(b->r.store), STORE_REFUSES_WRITES);
}

START_TEST(deletions_are_refused_before_the_log_is_full) {
        struct bed b;
        unsigned deleted = 0;

        write_until_refused(&b);
        struct store *s = b.r.store;
        for (; reserve(&b, 100, true) == 0; deleted++) {
                g_autofree char *name = g_strdup_printf("%u", deleted);
                OK(rig_unlink(&b.r, name));
                OK(rig_barrier(&b.r));
                ck_assert(!s->ops->must_wait(s));
        }
        ck_assert_uint_ge(deleted, LOG_SIZE / 2 / 8 / OPLOG_PAGE);
        ck_assert(!s->ops->try_reserve(s, 100, true));
        OK(reserve(&b, 0, true));
        ck_assert_int_eq(store_room(s), STORE_REFUSES_DELETIONS);

        leave_free(&b, LOG_SIZE + (8 * KIB)); /* the ballast would leave the checkpoint nothing */
        ck_assert_int_eq(reserve(&b, 100, false), -ENOSPC);
        ck_assert(s->ops->wants_checkpoint(s));
        OK(rig_checkpoint(&b.r, CHECKPOINT_NORMAL));
        OK(reserve(&b, 100, true));
        bed_reopen(&b);
        bed_end(&b);
}
END_TEST

/* Its thread gets no processor time until the writes have to wait. */
START_TEST(a_slow_checkpoint_that_fails_leaves_the_room_for_deletions) {
        struct bed b;
        unsigned deleted = 0;

        bed_begin(&b, LOG_SIZE);
        struct store *s = b.r.store;
        for (unsigned i = 0; !s->ops->must_wait(s); i++) {
                g_autofree char *name = g_strdup_printf("%u", i);
                OK(reserve(&b, 2900, false));
                bed_file(&b, name, 2900);
                if (i == 10)
                        OK(s->ops->checkpoint_prepare(s, &b.r.state, CHECKPOINT_NORMAL));
                if (i >= 20)
                        OK(rig_unlink(&b.r, name));
        }
        lose_ballast(&b);
        ck_assert_int_eq(s->ops->checkpoint_run(s), -ENOSPC);
        ck_assert_int_eq(reserve(&b, 100, false), -ENOSPC);
        for (; deleted < 10; deleted++) {
                g_autofree char *name = g_strdup_printf("%u", deleted);
                ck_assert(!s->ops->must_wait(s));
                OK(reserve(&b, 100, true));
                OK(rig_unlink(&b.r, name));
                OK(rig_barrier(&b.r));
        }
        bed_reopen(&b);
        OK(reserve(&b, 100, true));
        bed_end(&b);
}
END_TEST

START_TEST(a_start_keeps_the_room_for_deletions) {
        struct bed b;

        write_until_refused(&b);
        bed_reopen(&b);
        ck_assert_int_eq(reserve(&b, 100, false), -ENOSPC);
        OK(reserve(&b, 100, true));
        ck_assert(b.r.store->ops->wants_checkpoint(b.r.store));
        leave_free(&b, 2 * LOG_SIZE);
        OK(reserve(&b, 100, false));
        bed_end(&b);
}
END_TEST

/* --- holes */

static struct disk_file *open_log(struct bed *b) {
        struct disk_file *f = NULL;

        OK(disk_open(simdisk_disk(b->disk), LOG, 0, &f));
        return f;
}

static void make_sparse(struct bed *b) {
        static const uint8_t zeros[OPLOG_PAGE];
        CLEANUP(disk_closep) struct disk_file *f = open_log(b);
        uint8_t page[OPLOG_PAGE];

        for (uint64_t at = 0; at <= LOG_SIZE; at += OPLOG_PAGE) {
                OK(simdisk_peek(b->disk, LOG, at, page, sizeof(page)));
                if (memcmp(page, zeros, sizeof(page)) == 0)
                        OK(f->ops->punch(f, at, OPLOG_PAGE));
        }
}

static uint64_t bytes_in_holes(struct bed *b) {
        CLEANUP(disk_closep) struct disk_file *f = open_log(b);
        uint64_t allocated = 0;

        OK(f->ops->allocated(f, &allocated));
        return OPLOG_PAGE + LOG_SIZE - allocated;
}

/* 0: there is room. 1: without fallocate(2). 2: the room comes later. */
START_TEST(the_holes_of_the_log_are_filled) {
        struct bed b;

        bed_begin(&b, LOG_SIZE);
        bed_file(&b, "in the log", 2000);
        make_sparse(&b);
        ck_assert_uint_gt(bytes_in_holes(&b), LOG_SIZE / 2);
        if (_i == 1)
                simdisk_fail(b.disk, &(struct simdisk_fault){.kinds = SIMDISK_ALLOCATE,
                                                             .path_part = LOG,
                                                             .nth = 1,
                                                             .error = -EOPNOTSUPP});
        if (_i == 2) {
                lose_ballast(&b);
                leave_free(&b, LOG_SIZE / 2);
        }
        bed_reopen(&b);
        if (_i == 2) {
                ck_assert_uint_gt(bytes_in_holes(&b), LOG_SIZE / 2);
                leave_free(&b, 3 * LOG_SIZE);
                OK(reserve(&b, 100, false));
        }
        ck_assert_uint_eq(bytes_in_holes(&b), 0);

        const uint64_t written = simdisk_bytes_written(b.disk, LOG);
        bed_reopen(&b);
        ck_assert_uint_le(simdisk_bytes_written(b.disk, LOG) - written, 4 * OPLOG_PAGE);
        bed_end(&b);
}
END_TEST

static Suite *suite_no_room(void) {
        Suite *s = suite_create("no_room");
        TCase *t = tcase_create("all");

        tcase_set_timeout(t, 120);
        tcase_add_loop_test(t, the_zones_of_the_log, 0, ARRAY_LEN(zones));
        tcase_add_test(t, deletions_are_refused_before_the_log_is_full);
        tcase_add_test(t, a_slow_checkpoint_that_fails_leaves_the_room_for_deletions);
        tcase_add_test(t, a_start_keeps_the_room_for_deletions);
        tcase_add_loop_test(t, the_holes_of_the_log_are_filled, 0, 3);
        suite_add_tcase(s, t);
        return s;
}
UNIT_SUITE(suite_no_room)
