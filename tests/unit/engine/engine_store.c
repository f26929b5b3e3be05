/* engine_store.c: when the executor writes, flushes and checkpoints, and what it does when that fails. */
#include "engine_internal.h"
#include "engine_rig.h"
#include "unit.h"

#include <stdatomic.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

static void error_answered(void *ctx, errint_t error) {
        answered(ctx, &(struct op_result){.error = error});
}

/* --- barriers */

START_TEST(a_barrier_flushes) {
        rig_open();
        rig_start();
        ck_assert_int_eq(do_mkdir(0, 0), 0);
        ck_assert_uint_gt(disk_unflushed(), 0);
        ck_assert_int_eq(do_barrier(), 0);
        ck_assert_uint_eq(disk_unflushed(), 0);
        uint64_t calls = disk_calls(STORE_BARRIER);
        ck_assert_int_eq(do_barrier(), 0); /* nothing new: no flush */
        ck_assert_uint_eq(disk_calls(STORE_BARRIER), calls);
        ck_assert_int_eq(rig_stop(), 0);
}
END_TEST

static bool is_flushed(void) {
        struct engine_status s;
        engine_status(rig.engine, &s);
        return s.flushed_seq == s.appended_seq;
}

START_TEST(interval_and_idleness) {
        rig.interval_ms = 100;
        rig_open();
        rig_start();
        ck_assert_int_eq(do_barrier(), 0);
        engine_set_commit_interval(rig.engine, HANGS_MS); /* both operations fall into one interval */
        uint64_t before = disk_calls(STORE_BARRIER);
        ck_assert_int_eq(do_mkdir(0, 0), 0);
        ck_assert_int_eq(do_mkdir(0, 1), 0);
        engine_set_commit_interval(rig.engine, rig.interval_ms);
        ck_assert(rig_wait_for(is_flushed));
        ck_assert_uint_eq(disk_unflushed(), 0);
        ck_assert_uint_eq(disk_calls(STORE_BARRIER), before + 1);
        uint64_t all = disk_calls(~0u);
        usleep(500000);
        ck_assert_uint_eq(disk_calls(~0u), all); /* an idle engine asks nothing of the disk */
        ck_assert_int_eq(rig_stop(), 0);
}
END_TEST

/* The count of bytes begins anew at every barrier, whatever caused it. */
START_TEST(bytes_between_barriers) {
        rig.config.barrier_bytes = 64 * KIB;
        rig_open();
        rig_start();
        static uint8_t bytes[16 * KIB];
        struct answer made = ANSWER;
        struct mkdir_op m;
        mkdir_op(&m, 0, 0);
        m.op.create.mode = S_IFREG | 0644;
        engine_submit(rig.engine, &m.op, answered, &made, NULL);
        ck_assert_int_eq(wait_answer(&made), 0);
        ck_assert_int_eq(do_barrier(), 0);
        uint64_t before = disk_calls(STORE_BARRIER);
        for (unsigned i = 0; i < 50; i++) { /* 16 KiB each: 10 to 12 thresholds */
                struct answer a = ANSWER;
                struct extent x = {.offset = 0, .length = sizeof(bytes)};
                struct op op = {
                        .kind = OP_WRITE,
                        .write = {.ino = made.result.ino, .keep = BLOB_KEEP_ALL, .size = BLOB_KEEP_ALL, .extents = &x, .n_extents = 1},
                        .payload = {.raw_len = sizeof(bytes), .data = bytes, .len = sizeof(bytes)}};
                bytes[0] = (uint8_t)i;
                engine_submit(rig.engine, &op, answered, &a, NULL);
                ck_assert_int_eq(wait_answer(&a), 0);
                if (i % 4 == 3) /* the threshold is reached; another thread flushes */
                        ck_assert(rig_wait_for(is_flushed));
        }
        uint64_t barriers = disk_calls(STORE_BARRIER) - before;
        ck_assert_msg(barriers >= 9 && barriers <= 13, "%llu barriers", (unsigned long long)barriers);
        ck_assert_int_eq(rig_stop(), 0);
}
END_TEST

/* --- trouble */

START_TEST(trouble_is_rescued) {
        static const unsigned calls[] = {STORE_APPEND, STORE_WRITE_OUT, STORE_BARRIER};
        rig.config.level = _i == 3 ? LEVEL_FILE : LEVEL_FILESYSTEM;
        rig_open();
        rig_start();
        ck_assert_int_eq(do_mkdir(0, 0), 0);
        store_backing_fail(rig.backing, &(struct store_fault){.calls = calls[_i % 3], .nth = 1, .error = -EIO});
        ck_assert_int_eq(do_mkdir(0, 1), 0);
        ck_assert_int_eq(do_barrier(), 0);
        ck_assert_int_eq(do_mkdir(0, 2), 0);
        ck_assert_int_eq(engine_writable(rig.engine), 0);
        ck_assert_uint_ge(metric_get(&rig.metrics, METRIC_STORE_ERRORS), 1);
        store_backing_fail(rig.backing, NULL);
        ck_assert_int_eq(rig_stop(), 0);
        rig_open();
        ck_assert_uint_eq(inodes(), 4);
        rig_start();
        ck_assert_int_eq(rig_stop(), 0);
}
END_TEST

static bool has_failed(void) {
        struct engine_status s;
        engine_status(rig.engine, &s);
        return s.store_failed;
}
START_TEST(a_store_that_fails_for_good) {
        rig_open();
        rig_start();
        ck_assert_int_eq(do_mkdir(0, 0), 0);
        store_backing_fail(rig.backing, &(struct store_fault){.calls = ~(unsigned)STORE_RESERVE, .nth = 1, .sticky = true, .error = -EIO});
        struct answer a = ANSWER;
        struct mkdir_op m;
        engine_submit(rig.engine, mkdir_op(&m, 0, 1), answered, &a, NULL);
        ck_assert_int_lt(wait_answer(&a), 0);
        ck_assert(rig_wait_for(has_failed));
        ck_assert_int_eq(engine_writable(rig.engine), -EROFS);
        ck_assert_int_lt(do_barrier(), 0);
        ck_assert_int_lt(engine_stop(rig.engine), 0);
        ck_assert_msg(rig.engine->left, "the stop waited for its time limit");
        rig_close();
        store_backing_fail(rig.backing, NULL);
        rig_open();
        ck_assert_uint_ge(inodes(), 2); /* what was acknowledged is there */
        rig_start();
        ck_assert_int_eq(rig_stop(), 0);
}
END_TEST

/* A rescue that finds no room is no failure: what has begun waits, what has not is refused, and when there is room it goes on. */
static bool waits_for_room(void) {
        return rig.store->ops->reserve(rig.store, 0, true) == -ENOSPC;
}
START_TEST(trouble_waits_for_room) {
        rig.config.level = _i == 1 ? LEVEL_FILE : LEVEL_FILESYSTEM;
        rig_open();
        rig_start();
        ck_assert_int_eq(do_mkdir(0, 0), 0);
        store_backing_fail(rig.backing, &(struct store_fault){.calls = STORE_APPEND | STORE_WRITE_OUT | STORE_BARRIER | STORE_CHECKPOINT,
                                                              .nth = 1,
                                                              .sticky = true,
                                                              .error = -ENOSPC});
        struct answer a = ANSWER, b = ANSWER, c = ANSWER;
        struct mkdir_op m, n;
        engine_submit(rig.engine, mkdir_op(&m, 0, 1), answered, &a, NULL);
        if (rig.config.level == LEVEL_FILESYSTEM) /* else a busy runner could begin both at once */
                ck_assert(rig_wait_for(waits_for_room));
        engine_submit(rig.engine, mkdir_op(&n, 0, 2), answered, &b, NULL);
        ck_assert(rig_wait_for(waits_for_room));
        if (rig.config.level == LEVEL_FILESYSTEM)
                ck_assert_int_eq(wait_answer(&b), -ENOSPC); /* it had not begun; at level file it may have */
        ck_assert_int_eq(do_mkdir(9, 9), -ENOSPC);
        if (_i != 2)
                engine_checkpoint(rig.engine, error_answered, &c);
        ck_assert(!a.done);
        ck_assert(!has_failed());
        if (_i == 2) { /* told to stop, it does not wait for room */
                ck_assert_int_lt(rig_stop(), 0);
                store_backing_fail(rig.backing, NULL);
                rig_open();
                ck_assert_uint_ge(inodes(), 2);
                rig_start();
                ck_assert_int_eq(rig_stop(), 0);
                return;
        }
        store_backing_fail(rig.backing, NULL);
        ck_assert_int_eq(wait_answer(&a), 0);
        ck_assert_int_eq(wait_answer(&c), 0);
        unsigned more = wait_answer(&b) == 0;
        ck_assert_int_eq(do_mkdir(0, 3), 0);
        ck_assert_int_eq(do_barrier(), 0);
        ck_assert_int_eq(rig_stop(), 0);
        rig_open();
        ck_assert_uint_eq(inodes(), 4 + more);
        rig_start();
        ck_assert_int_eq(rig_stop(), 0);
}
END_TEST

/* The store may find out by itself that it is in trouble: the checkpoint that somebody asked for becomes a rescue, and finds no room. */
static bool waits_for_store(void) {
        struct engine_status s;
        engine_status(rig.engine, &s);
        return s.stalled;
}
static bool goes_on_again(void) {
        return !waits_for_store();
}
START_TEST(a_checkpoint_that_became_a_rescue) {
        struct answer a = ANSWER;
        uint64_t seq;
        rig_open();
        rig_start();
        ck_assert_int_eq(do_mkdir(0, 0), 0);
        store_backing_fail(rig.backing, &(struct store_fault){.calls = STORE_BARRIER, .nth = 1, .error = -EIO});
        ck_assert_int_eq(rig.store->ops->barrier(rig.store, &seq), -EIO);
        store_backing_fail(rig.backing, &(struct store_fault){.calls = STORE_CHECKPOINT, .nth = 1, .sticky = true, .error = -ENOSPC});
        engine_checkpoint(rig.engine, error_answered, &a);
        ck_assert_int_eq(wait_answer(&a), -ENOSPC);
        ck_assert(rig_wait_for(waits_for_store));
        store_backing_fail(rig.backing, NULL);
        ck_assert(rig_wait_for(goes_on_again));
        ck_assert_int_eq(do_mkdir(0, 1), 0);
        ck_assert_int_eq(rig_stop(), 0);
}
END_TEST

START_TEST(reservations) {
        rig_open();
        rig_start();
        store_backing_fail(rig.backing, &(struct store_fault){.calls = STORE_RESERVE, .nth = 1, .error = -ENOSPC});
        ck_assert_int_eq(do_mkdir(0, 0), -ENOSPC);
        ck_assert_uint_eq(metric_get(&rig.metrics, METRIC_OPERATIONS), 0); /* it was not sent */
        ck_assert_int_eq(do_mkdir(0, 0), 0);
        ck_assert_int_eq(rig_stop(), 0);
}
END_TEST

START_TEST(a_small_log_makes_writers_wait) {
        rig.config.log_size = MIB;
        rig_open();
        rig_start();
        run_writers(1000);
        ck_assert_uint_eq(inodes(), 1 + THREADS * 1000);
        ck_assert_uint_gt(metric_get(&rig.metrics, METRIC_CHECKPOINTS), 0);
        ck_assert_int_eq(rig_stop(), 0);
}
END_TEST

static bool has_checkpointed(void) {
        return !rig.store->ops->wants_checkpoint(rig.store);
}
static bool has_tried_a_checkpoint(void) {
        return disk_calls(STORE_CHECKPOINT) > 0;
}
static void not_awaited(void *ctx, const struct op_result *result) {
        (void)ctx;
        (void)result;
}
/* A checkpoint that finds the disk full is tried again after a pause, not at once and without end. */
START_TEST(a_full_disk_is_not_asked_all_the_time) {
        rig.config.log_size = 8 * KIB;
        rig_open();
        rig_start();
        store_backing_fail(rig.backing, &(struct store_fault){.calls = STORE_CHECKPOINT, .nth = 1, .sticky = true, .error = -ENOSPC});
        struct answer a = ANSWER;
        struct mkdir_op m;
        for (unsigned i = 0; i < 200; i++) /* more than the log takes: the last ones wait for room */
                engine_submit(rig.engine, mkdir_op(&m, 0, i), not_awaited, NULL, NULL);
        ck_assert(rig_wait_for(has_tried_a_checkpoint));
        uint64_t before = disk_calls(STORE_CHECKPOINT);
        usleep(500000);
        ck_assert_uint_le(disk_calls(STORE_CHECKPOINT) - before, 2);
        store_backing_fail(rig.backing, NULL);
        engine_submit(rig.engine, mkdir_op(&m, 1, 0), answered, &a, NULL);
        ck_assert_int_eq(wait_answer(&a), 0);
        ck_assert(rig_wait_for(has_checkpointed));
        ck_assert_int_eq(rig_stop(), 0);
}
END_TEST

/* --- checkpoints and levels on request */

START_TEST(checkpoint_and_level_on_request) {
        rig_open();
        rig_start();
        ck_assert_int_eq(do_mkdir(0, 0), 0);
        struct answer a = ANSWER, b = ANSWER, c = ANSWER;
        uint64_t before = disk_calls(STORE_CHECKPOINT);
        engine_checkpoint(rig.engine, error_answered, &a);
        ck_assert_int_eq(wait_answer(&a), 0);
        uint64_t once = disk_calls(STORE_CHECKPOINT);
        ck_assert_uint_gt(once, before);
        engine_checkpoint(rig.engine, error_answered, &b); /* nothing new */
        ck_assert_int_eq(wait_answer(&b), 0);
        ck_assert_uint_eq(disk_calls(STORE_CHECKPOINT), once);
        engine_set_level(rig.engine, &(struct engine_level){.level = LEVEL_FILE}, error_answered, &c);
        ck_assert_int_eq(wait_answer(&c), 0);
        ck_assert_int_eq(do_mkdir(0, 1), 0);
        ck_assert_uint_eq(disk_unflushed(), 0); /* at file, acknowledged means flushed */
        struct engine_status s;
        engine_status(rig.engine, &s);
        ck_assert_int_eq(s.level, LEVEL_FILE);
        ck_assert_int_eq(rig_stop(), 0);
}
END_TEST

/* --- an exclusive job: the store's thread is at it, or about to begin. What it will tell the store, another history perhaps, is in the
 * state already: no checkpoint may capture that, be it because the log is full, because a flush failed, or because somebody asks for one.
 */
static const struct store_ops *below;
static struct store_ops between;
static _Atomic bool in_job, go_on, log_full, flush_fails, flushing;
static _Atomic unsigned captured_in_job;

static bool is_in_job(void) {
        return atomic_load(&in_job);
}
static bool is_flushing(void) {
        return atomic_load(&flushing);
}
static errint_t slow_set_level(struct store *s, enum sync_level level, enum sync_method method, bool direct, uint32_t padding) {
        atomic_store(&in_job, true);
        while (!atomic_load(&go_on))
                usleep(1000);
        atomic_store(&in_job, false);
        return below->set_level(s, level, method, direct, padding);
}
static bool told_full(const struct store *s) {
        return atomic_load(&log_full) || below->must_wait(s);
}
static errint_t counted_prepare(struct store *s, const struct state *state, enum store_checkpoint_kind kind) {
        atomic_fetch_add(&captured_in_job, atomic_load(&in_job) ? 1u : 0u);
        return below->checkpoint_prepare(s, state, kind);
}
static errint_t failing_barrier(struct store *s, uint64_t *ret_seq) {
        if (!atomic_exchange(&flush_fails, false))
                return below->barrier(s, ret_seq);
        atomic_store(&flushing, true);
        while (!atomic_load(&go_on))
                usleep(1000);
        atomic_store(&go_on, false);
        return -EIO;
}
static void rig_open_between(void) {
        rig_open();
        below = rig.store->ops;
        between = *below;
        between.set_level = slow_set_level;
        between.must_wait = told_full;
        between.checkpoint_prepare = counted_prepare;
        between.barrier = failing_barrier;
        rig.store->ops = &between;
        captured_in_job = 0;
        in_job = go_on = log_full = flush_fails = flushing = false;
}
/* The runner has looked at everything there is. */
static void runner_passes(void) {
        for (int i = 0; i < 3; i++) {
                _Atomic bool answered_ping = false;
                engine_ping(rig.engine, &answered_ping);
                while (!atomic_load(&answered_ping))
                        usleep(1000);
        }
}

START_TEST(no_checkpoint_beside_an_exclusive_job) {
        struct answer level = ANSWER, barrier = ANSWER, checkpoint = ANSWER;
        rig_open_between();
        rig_start();
        ck_assert_int_eq(do_mkdir(0, 0), 0);
        if (_i == 1) { /* a flush fails right before the job */
                atomic_store(&flush_fails, true);
                engine_barrier(rig.engine, answered, &barrier);
                ck_assert(rig_wait_for(is_flushing));
        }
        engine_set_level(rig.engine, &(struct engine_level){.level = LEVEL_FILESYSTEM}, error_answered, &level);
        if (_i == 1) {
                runner_passes(); /* the job is in the queue */
                atomic_store(&go_on, true);
        }
        ck_assert(rig_wait_for(is_in_job));
        atomic_store(&log_full, _i == 0);
        runner_passes();
        ck_assert_uint_eq(captured_in_job, 0);
        atomic_store(&log_full, false);
        atomic_store(&go_on, true);
        ck_assert_int_eq(wait_answer(&level), 0);
        if (_i == 1)
                ck_assert_int_eq(wait_answer(&barrier), 0);
        ck_assert_int_eq(do_mkdir(0, 1), 0);
        engine_checkpoint(rig.engine, error_answered, &checkpoint);
        ck_assert_int_eq(wait_answer(&checkpoint), 0);
        ck_assert(!has_failed());
        ck_assert_int_eq(rig_stop(), 0);
}
END_TEST

/* A store whose last room belongs to a write that the request layer has accepted. */
static _Atomic uint64_t released;
static errint_t reserve_nothing(struct store *store, uint64_t bytes, bool frees) {
        (void)store, (void)frees;
        return bytes < STORE_RESERVE_UNIT ? 0 : -ENOSPC;
}
static void count_released(struct store *store, uint64_t bytes) {
        (void)store;
        if (bytes >= STORE_RESERVE_UNIT)
                atomic_fetch_add(&released, bytes);
}
static bool all_is_released(void) {
        return atomic_load(&released) == 64 * KIB;
}

START_TEST(an_accepted_write_keeps_its_room) {
        static uint8_t bytes[20000];
        struct op create = {.kind = OP_CREATE,
                            .create = {.parent = INO_ROOT, .name = {"f", 1}, .mode = S_IFREG}};
        struct extent x = {.length = sizeof(bytes)};
        struct answer made = ANSWER, written = ANSWER;

        rig_open();
        struct store_ops ops = *rig.store->ops;
        ops.reserve = reserve_nothing;
        ops.release = count_released;
        rig.store->ops = &ops;
        rig_start();
        engine_submit(rig.engine, &create, answered, &made, NULL);
        ck_assert_int_eq(wait_answer(&made), 0);
        struct op op = {.kind = OP_WRITE,
                        .write = {.ino = made.result.ino,
                                  .keep = BLOB_KEEP_ALL,
                                  .size = BLOB_KEEP_ALL,
                                  .extents = &x,
                                  .n_extents = 1},
                        .payload = {.raw_len = sizeof(bytes), .data = bytes, .len = sizeof(bytes)}};
        const struct fs_backend backend = engine_backend(rig.engine);
        backend.submit(backend.ctx, &op, NULL, 0, 64 * KIB, answered, &written, NULL);
        ck_assert_int_eq(wait_answer(&written), 0);
        ck_assert(rig_wait_for(all_is_released));
        ck_assert_int_eq(rig_stop(), 0);
}
END_TEST

static Suite *suite(void) {
        Suite *s = suite_create("engine_store");
        TCase *t = tcase_create("engine_store");
        tcase_add_checked_fixture(t, rig_setup, rig_teardown);
        tcase_add_test(t, a_barrier_flushes);
        tcase_add_test(t, interval_and_idleness);
        tcase_add_test(t, bytes_between_barriers);
        tcase_add_loop_test(t, trouble_is_rescued, 0, 4);
        tcase_add_test(t, a_store_that_fails_for_good);
        tcase_add_loop_test(t, trouble_waits_for_room, 0, 3);
        tcase_add_test(t, a_checkpoint_that_became_a_rescue);
        tcase_add_test(t, reservations);
        tcase_add_test(t, an_accepted_write_keeps_its_room);
        tcase_add_test(t, a_small_log_makes_writers_wait);
        tcase_add_test(t, a_full_disk_is_not_asked_all_the_time);
        tcase_add_test(t, checkpoint_and_level_on_request);
        tcase_add_loop_test(t, no_checkpoint_beside_an_exclusive_job, 0, 2);
        suite_add_tcase(s, t);
        return s;
}
UNIT_SUITE(suite)
