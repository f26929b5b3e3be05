/* no_room.c: every request ends while a full disk makes the machine stand still. */
#include "engine_internal.h"
#include "engine_rig.h"
#include "unit.h"

static void fill_disk(unsigned calls) {
        store_backing_fail(
                rig.backing,
                &(struct store_fault){.calls = calls, .nth = 1, .sticky = true, .error = -ENOSPC});
}

static bool stands_still(void) {
        return rig.engine->waits_for_room;
}

static bool goes_on(void) {
        return !stands_still();
}

static void skip_the_wait(struct engine *e, void *ctx) {
        (void)ctx;
        e->trouble.stands_since_ms -= ENGINE_ROOM_WAIT_MS;
}

static void not_awaited(void *ctx, const struct op_result *result) {
        (void)ctx;
        (void)result;
}

static void resume_and_stop(void) {
        store_backing_fail(rig.backing, NULL);
        ck_assert(rig_wait_for(goes_on));
        ck_assert_int_eq(do_mkdir(2, 0), 0);
        ck_assert_int_eq(do_barrier(), 0);
        ck_assert_int_eq(rig_stop(), 0);
}

/* This store admits everything, as a member must with the operations of others. */
START_TEST(a_full_log_refuses_requests) {
        struct answer echo = ANSWER;
        struct mkdir_op m;

        rig.config.log_size = 8 * KIB;
        rig_open();
        rig_start();
        fill_disk(STORE_CHECKPOINT);
        for (unsigned i = 0; i < 1000; i++)
                engine_submit(rig.engine, mkdir_op(&m, 0, i), not_awaited, NULL, NULL);
        ck_assert(rig_wait_for(stands_still));
        ck_assert_int_eq(do_mkdir(1, 0), -ENOSPC);
        ck_assert_int_eq(do_barrier(), -ENOSPC);
        const struct fs_backend backend = engine_backend(rig.engine);
        backend.echo(backend.ctx, false, 0, answered, &echo);
        ck_assert(echo.done); /* an open for reading does not wait at all */
        ck_assert_int_eq(echo.result.error, -ENOSPC);
        resume_and_stop();
}
END_TEST

/* 0: an operation, which takes effect later. 1: a barrier. */
START_TEST(a_request_that_has_begun_ends) {
        struct answer a = ANSWER;
        struct mkdir_op m;

        rig_open();
        rig_start();
        ck_assert_int_eq(do_mkdir(0, 0), 0);
        fill_disk(STORE_APPEND | STORE_BARRIER | STORE_CHECKPOINT);
        if (_i == 0)
                engine_submit(rig.engine, mkdir_op(&m, 0, 1), answered, &a, NULL);
        else
                engine_barrier(rig.engine, answered, &a);
        ck_assert(rig_wait_for(stands_still));
        engine_post_call(rig.engine, skip_the_wait, NULL);
        ck_assert_int_eq(wait_answer(&a), _i == 0 ? -EIO : -ENOSPC);
        resume_and_stop();
        rig_open();
        ck_assert_uint_eq(inodes(), _i == 0 ? 4 : 3);
        rig_start();
        ck_assert_int_eq(rig_stop(), 0);
}
END_TEST

static errint_t reserve_no_bytes(struct store *store, uint64_t bytes, bool frees) {
        (void)store;
        return bytes == 0 && frees ? 0 : -ENOSPC;
}

/* Other nodes would wait for the lock until this one has room again. */
START_TEST(an_unlock_may_use_the_last_of_the_log) {
        const struct op unlock = {.kind = OP_UNLOCK, .unlock = {.ino = INO_ROOT, .owner = 1}};
        const struct op lock = {.kind = OP_LOCK, .lock = {.ino = INO_ROOT, .owner = 1}};
        struct answer locked = ANSWER, unlocked = ANSWER;

        rig_open();
        struct store_ops ops = *rig.store->ops;
        ops.reserve = reserve_no_bytes;
        rig.store->ops = &ops;
        rig_start();
        engine_submit(rig.engine, &lock, answered, &locked, NULL);
        ck_assert_int_eq(wait_answer(&locked), -ENOSPC);
        engine_submit(rig.engine, &unlock, answered, &unlocked, NULL);
        ck_assert_int_eq(wait_answer(&unlocked), 0);
        ck_assert_uint_eq(metric_get(&rig.metrics, METRIC_OPERATIONS), 1);
        ck_assert_int_eq(rig_stop(), 0);
}
END_TEST

static Suite *suite(void) {
        Suite *s = suite_create("no_room");
        TCase *t = tcase_create("no_room");

        tcase_add_checked_fixture(t, rig_setup, rig_teardown);
        tcase_add_test(t, a_full_log_refuses_requests);
        tcase_add_loop_test(t, a_request_that_has_begun_ends, 0, 2);
        tcase_add_test(t, an_unlock_may_use_the_last_of_the_log);
        suite_add_tcase(s, t);
        return s;
}
UNIT_SUITE(suite)
