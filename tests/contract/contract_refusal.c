/* contract_refusal.c: what store.h promises of what is not done, asked of both implementations: of a second opener, after a clean stop,
 * when read-only, and when the disk fails. */
#include "contract_store.h"

#include <sys/stat.h>

START_TEST(one_at_a_time) {
        struct bench b;
        struct state state;
        struct store_loaded loaded;
        struct store *second = NULL;
        bench_open(&b, _i, LEVEL_FILESYSTEM);
        state_init(&state);
        errint_t e = _i == MEMORY ? store_open_memory(&b.r.config, b.backing, &state, &loaded, &second)
                                  : store_open_sqlite(&b.r.config, &state, &loaded, &second);
        ck_assert_int_eq(e, -EBUSY);
        ck_assert_str_ne(loaded.reason, "");
        state_done(&state);
        bench_operations(&b, 20);
        OK(rig_stop(&b.r));
        bench_end(&b);
}
END_TEST

START_TEST(nothing_is_taken_after_a_clean_stop) {
        struct bench b;
        bench_begin(&b, _i, LEVEL_FILESYSTEM);
        uint64_t seq;
        OK(rig_open(&b.r));
        bench_operations(&b, 10);
        OK(rig_checkpoint(&b.r, CHECKPOINT_CLEAN_STOP));
        ck_assert_int_eq(rig_create(&b.r, "late", S_IFREG), -EROFS);
        ck_assert_int_eq(b.r.store->ops->write_out(b.r.store, &seq), -EROFS);
        ck_assert_int_eq(b.r.store->ops->reserve(b.r.store, 1, false), -EROFS);
        bench_end(&b);
}
END_TEST

START_TEST(read_only_writes_nothing) {
        struct bench b;
        bench_open(&b, _i, LEVEL_FILESYSTEM);
        bench_operations(&b, 20);
        OK(rig_write_out(&b.r));
        uint64_t end = b.r.written;
        bench_kill(&b);
        b.r.config.read_only = true;
        uint64_t calls = _i == SQLITE ? simdisk_calls(b.disk, SIMDISK_CHANGES & ~(unsigned)SIMDISK_OPEN) : 0;
        OK(rig_open(&b.r));
        OK(rig_verify(&b.r, end, end));
        ck_assert(b.r.loaded.read_only || _i == MEMORY);
        ck_assert_int_eq(rig_create(&b.r, "x", S_IFREG), -EROFS);
        bench_kill(&b);
        if (_i == SQLITE)
                ck_assert_uint_eq(simdisk_calls(b.disk, SIMDISK_CHANGES & ~(unsigned)SIMDISK_OPEN), calls);
        bench_end(&b);
}
END_TEST

/* A call that fails is trouble: nothing is taken until a rescue has brought everything home, and nothing is lost by it. */
START_TEST(trouble_and_rescue) {
        static const unsigned calls[] = {STORE_APPEND, STORE_WRITE_OUT, STORE_BARRIER};
        for (size_t i = 0; i < ARRAY_LEN(calls); i++) {
                struct bench b;
                bench_open(&b, _i, LEVEL_FILESYSTEM);
                bench_operations(&b, 20);
                OK(rig_barrier(&b.r));
                if (_i == MEMORY)
                        store_backing_fail(b.backing, &(struct store_fault){.calls = calls[i], .nth = 1, .error = -EIO});
                else
                        simdisk_fail(b.disk, &(struct simdisk_fault){.kinds = calls[i] == STORE_BARRIER ? SIMDISK_SYNC : SIMDISK_WRITE,
                                                                     .path_part = "-oplog",
                                                                     .nth = 1,
                                                                     .error = -EIO});
                (void)rig_create(&b.r, "x", S_IFREG); /* fails where the append itself is to */
                ck_assert_int_eq(rig_barrier(&b.r), -EIO);
                ck_assert(b.r.store->ops->wants_checkpoint(b.r.store));
                ck_assert_int_eq(rig_create(&b.r, "y", S_IFREG), -EIO);
                ck_assert_int_eq(rig_barrier(&b.r), -EIO); /* no flush is tried again in place */
                if (_i == SQLITE)
                        ck_assert_uint_eq(simdisk_fault_hits(b.disk), 1);
                OK(rig_checkpoint(&b.r, CHECKPOINT_RESCUE));
                ck_assert(!b.r.store->ops->wants_checkpoint(b.r.store));
                uint64_t rescued = b.r.state.pos.seq;
                bench_operations(&b, 10);
                OK(rig_write_out(&b.r));
                uint64_t end = b.r.state.pos.seq;
                bench_power_cut(&b, 5);
                OK(rig_open(&b.r));
                OK(rig_verify(&b.r, rescued, end));
                bench_end(&b);
        }
}
END_TEST

/* A rescue that fails as well is the end: everything is refused, with a reason, and what is on the disk is what was acknowledged. */
START_TEST(failed_rescue) {
        struct bench b;
        uint64_t seq;
        bench_open(&b, _i, LEVEL_FILESYSTEM);
        bench_operations(&b, 20);
        OK(rig_barrier(&b.r));
        uint64_t durable = b.r.durable;
        if (_i == MEMORY)
                store_backing_fail(
                        b.backing,
                        &(struct store_fault){.calls = STORE_WRITE_OUT | STORE_CHECKPOINT, .nth = 1, .sticky = true, .error = -EIO});
        else
                simdisk_fail(b.disk, &(struct simdisk_fault){.kinds = SIMDISK_CHANGES, .nth = 1, .sticky = true, .error = -EIO});
        (void)rig_create(&b.r, "x", S_IFREG);
        ck_assert_int_eq(rig_barrier(&b.r), -EIO);
        ck_assert_int_eq(rig_checkpoint(&b.r, CHECKPOINT_RESCUE), -EIO);
        const char *why = (b.r.store->ops->fail)(b.r.store); /* check has a macro of that name */
        ck_assert_ptr_nonnull(why);
        ck_assert_int_eq(rig_create(&b.r, "y", S_IFREG), -EROFS);
        ck_assert_int_eq(b.r.store->ops->barrier(b.r.store, &seq), -EROFS);
        ck_assert_int_eq(b.r.store->ops->set_promised(b.r.store, 9), -EROFS);
        ck_assert_int_eq(b.r.store->ops->reserve(b.r.store, 1, true), -EROFS);
        ck_assert_int_eq(rig_checkpoint(&b.r, CHECKPOINT_RESCUE), -EROFS);
        uint64_t end = b.r.state.pos.seq;
        bench_kill(&b);
        if (_i == MEMORY)
                store_backing_fail(b.backing, NULL);
        else
                simdisk_fail(b.disk, NULL);
        OK(rig_open(&b.r));
        OK(rig_verify(&b.r, durable, end));
        bench_end(&b);
}
END_TEST

void contract_of_refusal(TCase *t) {
        const TTest *const tests[] = {one_at_a_time, nothing_is_taken_after_a_clean_stop, read_only_writes_nothing, trouble_and_rescue,
                                      failed_rescue};

        bench_add(t, tests, ARRAY_LEN(tests));
}
