/* database_thread.c: what goes on while a checkpoint runs on its own thread, and what waits. */
#include "engine_internal.h"
#include "engine_rig.h"
#include "unit.h"

#include <glib.h>
#include <glob.h>
#include <stdatomic.h>
#include <unistd.h>

static const struct store_ops *real_ops;
static struct store_ops slow_ops;
static _Atomic bool in_checkpoint, may_finish, level_set_in_checkpoint;
static struct answer checkpoint = ANSWER;

static errint_t slow_checkpoint(struct store *s) {
        const errint_t r = real_ops->checkpoint_run(s);

        atomic_store(&in_checkpoint, true);
        while (!atomic_load(&may_finish))
                usleep(1000);
        atomic_store(&in_checkpoint, false);
        return r;
}

static errint_t watched_set_level(struct store *s, enum sync_level level, enum sync_method method,
                                  bool direct, uint32_t padding) {
        atomic_store(&level_set_in_checkpoint, atomic_load(&in_checkpoint));
        return real_ops->set_level(s, level, method, direct, padding);
}

static bool is_in_checkpoint(void) {
        return atomic_load(&in_checkpoint);
}

static void error_answered(void *answer, errint_t error) {
        answered(answer, &(struct op_result){.error = error});
}

static void begin_checkpoint(void) {
        rig_setup();
        rig_open();
        real_ops = rig.store->ops;
        slow_ops = *real_ops;
        slow_ops.checkpoint_run = slow_checkpoint;
        slow_ops.set_level = watched_set_level;
        rig.store->ops = &slow_ops;
        atomic_store(&may_finish, false);
        checkpoint.done = false;
        rig_start();
        ck_assert_int_eq(do_mkdir(0, 0), 0);
        engine_checkpoint(rig.engine, error_answered, &checkpoint);
        ck_assert(rig_wait_for(is_in_checkpoint));
}

static void finish_checkpoint(void) {
        atomic_store(&may_finish, true);
        ck_assert_int_eq(wait_answer(&checkpoint), 0);
}

static void end(void) {
        ck_assert_int_eq(rig_stop(), 0);
        rig_teardown();
}

/* False while the engine has not yet passed the job on, and once the job is done. */
static bool exclusive_job_was_taken(void) {
        engine_lock(rig.engine);
        const bool taken = rig.engine->stalled && !rig.engine->running && !rig.engine->jobs;
        engine_unlock(rig.engine);
        return taken;
}

static bool store_thread_sleeps(void) {
        glob_t threads;
        bool sleeps = false;

        ck_assert_int_eq(glob("/proc/self/task/*/stat", 0, NULL, &threads), 0);
        for (size_t i = 0; i < threads.gl_pathc && !sleeps; i++) {
                g_autofree char *text = NULL;
                if (g_file_get_contents(threads.gl_pathv[i], &text, NULL, NULL))
                        sleeps = strstr(text, " (store) S ") != NULL;
        }
        globfree(&threads);
        return sleeps;
}

static bool level_job_waits_or_has_run(void) {
        return atomic_load(&level_set_in_checkpoint) ||
               (exclusive_job_was_taken() && store_thread_sleeps());
}

START_TEST(a_new_sync_level_waits_for_the_checkpoint) {
        struct answer level = ANSWER;

        begin_checkpoint();
        engine_set_level(rig.engine, &(struct engine_level){.level = LEVEL_FILE}, error_answered,
                         &level);
        ck_assert(rig_wait_for(level_job_waits_or_has_run));
        finish_checkpoint();
        ck_assert_int_eq(wait_answer(&level), 0);
        ck_assert(!atomic_load(&level_set_in_checkpoint));
        end();
}
END_TEST

static uint64_t unflushed_since_ms(void) {
        engine_lock(rig.engine);
        const uint64_t since_ms = rig.engine->dirty_since_ms;
        engine_unlock(rig.engine);
        return since_ms;
}

static bool interval_has_begun(void) {
        return unflushed_since_ms() != 0;
}

START_TEST(an_overtaken_checkpoint_does_not_postpone_the_next_barrier) {
        begin_checkpoint();
        engine_set_commit_interval(rig.engine, 3600 * 1000);
        ck_assert_int_eq(do_mkdir(0, 1), 0);
        ck_assert_int_eq(do_barrier(), 0);
        ck_assert_int_eq(do_mkdir(0, 2), 0);
        ck_assert(rig_wait_for(interval_has_begun));
        const uint64_t since_ms = unflushed_since_ms();
        usleep(20000); /* so that a new interval would begin at another time */
        finish_checkpoint();
        ck_assert_uint_eq(unflushed_since_ms(), since_ms);
        end();
}
END_TEST

static Suite *suite(void) {
        const TTest *tests[] = {a_new_sync_level_waits_for_the_checkpoint,
                                an_overtaken_checkpoint_does_not_postpone_the_next_barrier};

        return suite_of("engine.database_thread", tests, ARRAY_LEN(tests));
}
UNIT_SUITE(suite)
