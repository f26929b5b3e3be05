/* store_full.c: the store on a full disk: ballast, returned extents, deferred starts, retries. */
#include "content/content_move.h"
#include "store_helper.h"
#include "store_private.h"
#include "unit.h"

#define LOG_SIZE  (256 * KIB)
#define FILE_SIZE (100 * KIB)
#define FILES     12u

static const struct simdisk_fault no_writes = {
        .kinds = SIMDISK_WRITE | SIMDISK_SYNC | SIMDISK_ALLOCATE,
        .nth = 1,
        .sticky = true,
        .error = -ENOSPC,
};

static struct sqlite_store *inside(struct store *s) {
        return (struct sqlite_store *)s; /* its first member */
}

static void make_files(struct bed *b) {
        for (unsigned i = 0; i < FILES; i++)
                bed_file(b, (char[]){(char)('a' + i), 0}, FILE_SIZE);
}

static void lose_all_free_space(struct bed *b) {
        ck_assert(ballast_give_up(inside(b->r.store)->ballast));
        ck_assert_uint_gt(content_shrink(inside(b->r.store)->content), 0);
        leave_free(b, 0);
}

static void survives_a_power_cut(struct bed *b) {
        uint64_t end = b->r.state.pos.seq;
        rig_close(&b->r);
        simdisk_crash(b->disk, &(struct simdisk_crash){.at = SIMDISK_NOW, .keep = SIMDISK_LOST});
        simdisk_set_capacity(b->disk, 0);
        OK(rig_open(&b->r));
        ck_assert_msg(!b->r.loaded.read_only, "%s", b->r.loaded.reason);
        OK(rig_verify(&b->r, end, end));
}

/* 0: fallocate takes no blocks. 1: it is not supported. 2: an older version left a sparse file. */
START_TEST(the_ballast_holds_real_space) {
        struct simdisk *disk = simdisk_new(&(struct simdisk_config){.sparse_allocate = true});
        if (_i == 1)
                simdisk_fail(disk, &(struct simdisk_fault){.kinds = SIMDISK_ALLOCATE,
                                                           .nth = 1,
                                                           .error = -EOPNOTSUPP});
        if (_i == 2) {
                CLEANUP(disk_closep) struct disk_file *f = NULL;
                OK(disk_open(simdisk_disk(disk), DB "-ballast", DISK_CREATE, &f));
                OK(f->ops->truncate(f, LOG_SIZE));
        }
        for (unsigned start = 0; start < 2; start++) {
                struct ballast *ballast = ballast_new(simdisk_disk(disk), DB, LOG_SIZE);
                ck_assert(ballast_make(ballast));
                ck_assert_uint_eq(simdisk_used(disk), LOG_SIZE);
                ck_assert_uint_eq(simdisk_bytes_written(disk, "-ballast"), LOG_SIZE);
                ballast_free(ballast);
        }
        cleanup_free uint8_t *data = xmalloc(LOG_SIZE);
        cleanup_free uint8_t *packed = NULL;
        size_t packed_len = 0;
        OK(simdisk_peek(disk, DB "-ballast", 0, data, LOG_SIZE));
        ck_assert_int_eq(compress_zstd(data, LOG_SIZE, &packed, &packed_len), -ENODATA);
        simdisk_free(disk);
}
END_TEST

/* 0: fallocate works. 1: it takes no blocks, and the ballast would not fit. */
START_TEST(the_ballast_is_not_written_needlessly) {
        struct simdisk *disk = simdisk_new(&(struct simdisk_config){
                .sparse_allocate = _i == 1, .capacity = _i == 1 ? LOG_SIZE / 2 : 0});
        struct ballast *ballast = ballast_new(simdisk_disk(disk), DB, LOG_SIZE);
        ck_assert_int_eq(ballast_make(ballast), _i == 0);
        ck_assert_uint_eq(simdisk_bytes_written(disk, "-ballast"), 0);
        ballast_free(ballast);
        simdisk_free(disk);
}
END_TEST

/* Allocating the same blocks again would cost each start a commit of the filesystem. */
START_TEST(the_journal_is_allocated_once) {
        struct bed b;
        uint64_t size = 0;

        bed_begin(&b, 8 * MIB);
        OK(simdisk_file_size(b.disk, DB "-journal", &size));
        ck_assert_uint_ge(size, 256 * KIB);
        simdisk_fail(b.disk, &(struct simdisk_fault){.kinds = SIMDISK_ALLOCATE,
                                                     .path_part = "-journal",
                                                     .nth = 1,
                                                     .error = -ENOSPC});
        bed_reopen(&b);
        ck_assert_uint_eq(simdisk_fault_hits(b.disk), 0);
        bed_end(&b);
}
END_TEST

/* A reservation never counts on returned extents. 1: after a restart. */
START_TEST(free_extents_are_returned) {
        struct bed b;
        bed_begin(&b, LOG_SIZE);
        make_files(&b);
        OK(rig_checkpoint(&b.r, CHECKPOINT_NORMAL));
        lose_all_free_space(&b);
        leave_free(&b, LOG_SIZE / 4);
        ck_assert_int_eq(b.r.store->ops->reserve(b.r.store, CONTENT_UNIT, false), -ENOSPC);
        OK(b.r.store->ops->reserve(b.r.store, 1, false));
        for (unsigned i = 0; i < FILES; i += 2)
                OK(rig_unlink(&b.r, (char[]){(char)('a' + i), 0}));
        OK(rig_settle(&b.r));
        if (_i == 1)
                bed_reopen(&b);
        struct store *s = b.r.store;
        ck_assert_uint_eq(content_live_bytes(inside(s)->content), FILES / 2 * FILE_SIZE);
        OK(s->ops->reserve(s, 2 * FILE_SIZE, false));
        ck_assert(!content_shrink(inside(s)->content));
        leave_free(&b, 0);
        ck_assert_int_eq(s->ops->reserve(s, FILE_SIZE, false), -ENOSPC);
        bed_file(&b, "new", 2 * FILE_SIZE);
        s->ops->release(s, 2 * FILE_SIZE);
        ck_assert(ballast_is_held(inside(s)->ballast));
        OK(rig_barrier(&b.r));
        survives_a_power_cut(&b);
        bed_end(&b);
}
END_TEST

/* Small files live in the database, which has grown into the ballast's space.
 * 0: all are deleted, and it shrinks. 1: too many remain for that, and its free pages count. */
START_TEST(deleting_small_files_makes_room) {
        struct bed b;
        char name[16];
        unsigned count = 0;
        bed_begin(&b, LOG_SIZE);
        struct store *s = b.r.store;
        leave_free(&b, 2 * MIB);
        while (s->ops->reserve(s, 3000, false) == 0) {
                (void)g_snprintf(name, sizeof(name), "%u", count++); /* fits */
                bed_file(&b, name, 3000);
                OK(rig_settle(&b.r));
        }
        for (unsigned i = 0; i < (_i == 0 ? count : count / 5); i++) {
                (void)g_snprintf(name, sizeof(name), "%u", i); /* fits */
                OK(rig_unlink(&b.r, name));
                OK(rig_settle(&b.r));
        }
        ck_assert_int_eq(s->ops->reserve(s, 4 * MIB, false), -ENOSPC);
        OK(rig_settle(&b.r));
        OK(s->ops->reserve(s, _i == 0 ? MIB : 3000, false));
        OK(rig_barrier(&b.r));
        survives_a_power_cut(&b);
        bed_end(&b);
}
END_TEST

/* The process before was killed after the n-th write or flush of its last checkpoint failed,
 * which leaves hot journals and pages that only look flushed. */
START_TEST(a_start_without_any_write) {
        static const uint8_t id[CLUSTER_ID_SIZE] = {7};
        for (uint64_t nth = 1, hits = 1; hits > 0; nth++) {
                struct bed b;
                struct simdisk_fault fault = no_writes;
                bed_begin(&b, LOG_SIZE);
                bed_file(&b, "large", FILE_SIZE);
                bed_file(&b, "small", 100);
                fault.nth = nth;
                simdisk_fail(b.disk, &fault);
                errint_t r = rig_checkpoint(&b.r, _i ? CHECKPOINT_CLEAN_STOP : CHECKPOINT_NORMAL);
                hits = simdisk_fault_hits(b.disk);
                ck_assert_int_eq(r, hits > 0 ? -ENOSPC : 0);
                bed_kill(&b);
                simdisk_fail(b.disk, &no_writes);
                b.r.config.may_wait = true;
                OK(rig_open(&b.r));
                ck_assert(b.r.loaded.waits_for_room && !b.r.loaded.read_only);
                OK(rig_verify(&b.r, 4, 4));
                OK(b.r.store->ops->set_cluster_id(b.r.store, id));
                ck_assert_int_eq(b.r.store->ops->reserve(b.r.store, 0, true), -ENOSPC);
                if (nth % 2 == 0)
                        ck_assert_int_eq(rig_checkpoint(&b.r, CHECKPOINT_RESCUE), -ENOSPC);
                simdisk_fail(b.disk, NULL);
                OK(rig_checkpoint(&b.r, CHECKPOINT_RESCUE));
                bed_file(&b, "later", 100);
                OK(rig_barrier(&b.r));
                survives_a_power_cut(&b);
                ck_assert_mem_eq(b.r.loaded.cluster_id, id, sizeof(id));
                bed_end(&b);
        }
}
END_TEST

/* A checkpoint has failed, so both halves have records. Each start leaves them as they are. */
START_TEST(a_start_needs_no_checkpoint) {
        struct bed b;
        char name[16];
        bed_begin(&b, LOG_SIZE);
        make_files(&b);
        lose_all_free_space(&b);
        for (unsigned i = 0; i < 40; i++) {
                (void)g_snprintf(name, sizeof(name), "%u", i); /* fits */
                OK(b.r.store->ops->reserve(b.r.store, 1000, false));
                bed_file(&b, name, 1000);
                if (i == 29)
                        ck_assert_int_eq(rig_checkpoint(&b.r, CHECKPOINT_NORMAL), -ENOSPC);
                if (i < 30)
                        continue;
                const uint64_t end = b.r.state.pos.seq;
                bed_kill(&b);
                OK(rig_open(&b.r));
                OK(rig_verify(&b.r, end, end));
        }
        survives_a_power_cut(&b);
        bed_end(&b);
}
END_TEST

/* Changes files in the state only, as a transfer does. Their sizes stay the same. */
static void receive_changes(struct bed *b, unsigned files) {
        struct store *store = steal_pointer(&b->r.store);
        for (unsigned i = 0; i < files; i++)
                OK(rig_write(&b->r, (char[]){(char)('a' + i), 0}, 5000, "changed", 7));
        b->r.store = store;
}

/* Space returns little by little. Failed tries keep none of it, and hopeless ones write nothing. */
START_TEST(a_received_tree_needs_space_once) {
        struct bed b;
        bed_begin(&b, LOG_SIZE);
        make_files(&b);
        OK(rig_checkpoint(&b.r, CHECKPOINT_NORMAL));
        lose_all_free_space(&b);
        uint64_t used = simdisk_used(b.disk);
        uint64_t extra = 3 * FILE_SIZE;
        receive_changes(&b, FILES);
        leave_free(&b, extra);
        ck_assert_int_eq(b.r.store->ops->replace(b.r.store, &b.r.state, 9, NULL, NULL), -ENOSPC);
        uint64_t written = simdisk_bytes_written(b.disk, "-content");
        ck_assert_int_eq(rig_checkpoint(&b.r, CHECKPOINT_RESCUE), -ENOSPC);
        ck_assert_uint_eq(simdisk_bytes_written(b.disk, "-content"), written);
        do {
                extra += CONTENT_UNIT;
                ck_assert_uint_le(extra, (FILES + 1) * FILE_SIZE);
                simdisk_set_capacity(b.disk, used + extra);
        } while (rig_checkpoint(&b.r, CHECKPOINT_RESCUE) == -ENOSPC);
        survives_a_power_cut(&b);
        ck_assert_uint_eq(b.r.loaded.adopted, 9);
        bed_end(&b);
}
END_TEST

/* 0: the takeover succeeds at once. 1: its first try fails. 2: it follows a restart. */
START_TEST(a_takeover_keeps_unchanged_contents) {
        static uint8_t compressible[FILE_SIZE];
        struct bed b;
        bed_begin(&b, LOG_SIZE);
        make_files(&b);
        rig_bytes(&b.r, compressible, FILE_SIZE / 4);
        memset(compressible + FILE_SIZE / 4, 'x', FILE_SIZE - FILE_SIZE / 4);
        OK(rig_replace(&b.r, "c", compressible, FILE_SIZE));
        OK(rig_checkpoint(&b.r, CHECKPOINT_NORMAL));
        if (_i == 2)
                bed_reopen(&b);
        struct content *content = inside(b.r.store)->content;
        uint64_t live = content_live_bytes(content);
        uint64_t written = simdisk_bytes_written(b.disk, "-content");
        unsigned changed = _i == 1 ? 0 : 1;
        receive_changes(&b, changed);
        simdisk_fail(b.disk, _i == 1 ? &no_writes : NULL);
        errint_t r = b.r.store->ops->replace(b.r.store, &b.r.state, 9, NULL, NULL);
        ck_assert_int_eq(r, _i == 1 ? -ENOSPC : 0);
        simdisk_fail(b.disk, NULL);
        if (r < 0)
                OK(rig_checkpoint(&b.r, CHECKPOINT_RESCUE));
        OK(b.r.store->ops->replace(b.r.store, &b.r.state, 10, NULL, NULL));
        ck_assert_uint_eq(simdisk_bytes_written(b.disk, "-content") - written, changed * FILE_SIZE);
        ck_assert_uint_eq(content_live_bytes(content), live);
        ck_assert_uint_eq(content_dead_bytes(content), 0);
        bed_file(&b, "later", FILE_SIZE);
        OK(rig_write(&b.r, "b", 100, "edit", 4));
        OK(rig_checkpoint(&b.r, CHECKPOINT_NORMAL));
        survives_a_power_cut(&b);
        bed_end(&b);
}
END_TEST

/* 0: the call had no effect. 1: the file is shorter all the same, as on a full ZFS. */
START_TEST(a_failed_truncation_is_no_damage) {
        struct bed b;
        bed_begin(&b, LOG_SIZE);
        make_files(&b);
        struct content *content = inside(b.r.store)->content;
        if (_i == 1) {
                CLEANUP(disk_closep) struct disk_file *f = NULL;
                OK(disk_open(simdisk_disk(b.disk), DB "-content", 0, &f));
                OK(f->ops->truncate(f, CONTENT_UNIT + (FILES * FILE_SIZE)));
        }
        simdisk_fail(b.disk, &(struct simdisk_fault){
                                     .kinds = SIMDISK_TRUNCATE, .nth = 1, .error = -ENOSPC});
        ck_assert(!content_shrink(content));
        ck_assert_uint_eq(simdisk_fault_hits(b.disk), 1);
        ck_assert(!content_was_truncated(content));
        bed_file(&b, "new", FILE_SIZE);
        OK(rig_checkpoint(&b.r, CHECKPOINT_NORMAL));
        survives_a_power_cut(&b);
        bed_end(&b);
}
END_TEST

static Suite *suite_full(void) {
        Suite *s = suite_create("full");
        TCase *t = tcase_create("all");
        tcase_set_timeout(t, 120);
        tcase_add_loop_test(t, the_ballast_holds_real_space, 0, 3);
        tcase_add_loop_test(t, the_ballast_is_not_written_needlessly, 0, 2);
        tcase_add_test(t, the_journal_is_allocated_once);
        tcase_add_loop_test(t, free_extents_are_returned, 0, 2);
        tcase_add_loop_test(t, a_takeover_keeps_unchanged_contents, 0, 3);
        tcase_add_loop_test(t, a_start_without_any_write, 0, 2);
        tcase_add_loop_test(t, deleting_small_files_makes_room, 0, 2);
        tcase_add_test(t, a_start_needs_no_checkpoint);
        tcase_add_test(t, a_received_tree_needs_space_once);
        tcase_add_loop_test(t, a_failed_truncation_is_no_damage, 0, 2);
        suite_add_tcase(s, t);
        return s;
}
UNIT_SUITE(suite_full)
