/* store_full_zfs.c: who has filled a pool decides whether its history goes. */
#include "store_helper.h"
#include "store_private.h"
#include "unit.h"

#define LOG_SIZE (16 * MIB)

static uint64_t pruned(struct bed *b) {
        return metric_get(&b->r.metrics, METRIC_HISTORY_PRUNED_BY_SIZE);
}

static errint_t reserve_small(struct bed *b) {
        return b->r.store->ops->reserve(b->r.store, 900, false);
}

/* Leaves a pool with old versions, on which a checkpoint has just got the ballast's room. */
static void begin_without_ballast(struct bed *b) {
        *b = (struct bed){.disk = simdisk_new(&(struct simdisk_config){.zfs = true})};
        rig_init(&b->r, &(struct store_config){.path = DB,
                                               .level = LEVEL_FILESYSTEM,
                                               .log_size = LOG_SIZE,
                                               .feature_level = FEATURE_LEVEL_NEWEST,
                                               .history = true,
                                               .boot_id = "1",
                                               .disk = simdisk_disk(b->disk)});
        OK(rig_open(&b->r));
        for (unsigned i = 0; i < 40; i++)
                bed_file(b, (char[]){(char)('a' + (i % 8)), 0}, 100 * KIB);
        OK(rig_checkpoint(&b->r, CHECKPOINT_NORMAL));
        leave_free(b, 0);
        ck_assert(store_make_room(STORE_OF(b->r.store)));
}

static void add_small_files(struct bed *b, const char *prefix, unsigned count) {
        for (unsigned i = 0; i < count; i++) {
                g_autofree char *name = g_strdup_printf("%s%u", prefix, i);
                bed_file(b, name, 900);
        }
}

/* Another program leaves enough for one checkpoint, and then takes nearly all of the rest. */
START_TEST(the_history_stays_if_others_have_the_room) {
        static const uint64_t left[] = {400 * KIB, 2 * MIB, 6 * MIB};
        struct bed b;

        begin_without_ballast(&b);
        add_small_files(&b, "status", 30);
        leave_free(&b, left[_i]);
        OK(rig_checkpoint(&b.r, CHECKPOINT_NORMAL));
        ck_assert_uint_eq(pruned(&b), 0);
        if (left[_i] > MIB)
                OK(reserve_small(&b));

        leave_free(&b, 300 * KIB);
        ck_assert_int_eq(reserve_small(&b), -ENOSPC);
        ck_assert(store_is_full(b.r.store));
        ck_assert_uint_eq(pruned(&b), 0);

        leave_free(&b, 2 * LOG_SIZE);
        OK(reserve_small(&b));
        ck_assert_uint_eq(pruned(&b), 0);
        bed_end(&b);
}
END_TEST

/* 0: nobody else writes. 1: another program has taken two thirds of the ballast's room. */
START_TEST(the_history_goes_if_the_store_has_the_room) {
        struct bed b;

        begin_without_ballast(&b);
        leave_free(&b, _i == 0 ? LOG_SIZE - MIB : LOG_SIZE / 3);
        for (unsigned round = 0; pruned(&b) == 0; round++) {
                g_autofree char *prefix = g_strdup_printf("%u.", round);
                OK(reserve_small(&b));
                add_small_files(&b, prefix, 200);
                OK(rig_checkpoint(&b.r, CHECKPOINT_NORMAL));
        }
        bed_end(&b);
}
END_TEST

/* The database has outgrown its share, and another program has the disk while pruning is tried.
 * What that program frees afterwards is too little for the ballast. */
START_TEST(writes_resume_when_some_room_returns) {
        struct bed b;

        begin_without_ballast(&b);
        struct sqlite_store *s = STORE_OF(b.r.store);
        s->space.shortage.database_max = home_used_bytes(s->home) - 1;
        leave_free(&b, 0);
        simdisk_fail(b.disk,
                     &(struct simdisk_fault){
                             .kinds = SIMDISK_WRITE, .nth = 1, .sticky = true, .error = -ENOSPC});
        store_settle_space(s);
        simdisk_fail(b.disk, NULL);
        ck_assert(s->space.shortage.crowded);

        leave_free(&b, LOG_SIZE / 2);
        ck_assert(!store_is_full(b.r.store));
        OK(reserve_small(&b));
        ck_assert(!s->space.shortage.crowded);
        ck_assert_uint_eq(pruned(&b), 0);
        bed_end(&b);
}
END_TEST

static Suite *suite(void) {
        Suite *s = suite_create("full_zfs");
        TCase *t = tcase_create("all");

        tcase_set_timeout(t, 120);
        tcase_add_loop_test(t, the_history_stays_if_others_have_the_room, 0, 3);
        tcase_add_loop_test(t, the_history_goes_if_the_store_has_the_room, 0, 2);
        tcase_add_test(t, writes_resume_when_some_room_returns);
        suite_add_tcase(s, t);
        return s;
}
UNIT_SUITE(suite)
