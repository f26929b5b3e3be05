/* store_pack.c: packed contents: when they are packed, what that costs, and what it never risks. */
#include "store_helper.h"
#include "store_private.h"
#include "unit.h"

#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

#define CONTENT DB "-content"
#define SMALL   ((size_t)1500)

static struct bed bed;

static void begin_at(enum sync_level level) {
        bed = (struct bed){.disk = simdisk_new(NULL)};
        rig_init(&bed.r, &(struct store_config){.path = DB,
                                                .level = level,
                                                .feature_level = FEATURE_LEVEL_NEWEST,
                                                .log_size = 4 * MIB,
                                                .boot_id = "1",
                                                .disk = simdisk_disk(bed.disk)});
        OK(rig_open(&bed.r));
}

static void end(void) {
        bed_end(&bed);
}

static struct sqlite_store *store(void) {
        return STORE_OF(bed.r.store); /* NOLINT(bugprone-casting-through-void) */
}

static const char *name_of(unsigned i) {
        static char name[16];
        (void)snprintf(name, sizeof(name), "f%u", i); /* fits */
        return name;
}

static void write_files(unsigned n, size_t size) {
        for (unsigned i = 0; i < n; i++)
                bed_file(&bed, name_of(i), size);
}

static unsigned files_in_extents(void) {
        return g_hash_table_size(store()->files);
}

static unsigned packed_files(void) {
        GHashTableIter it;
        gpointer value = NULL;
        unsigned n = 0;
        g_hash_table_iter_init(&it, store()->files);
        while (g_hash_table_iter_next(&it, NULL, &value)) {
                const struct file *f = value;
                n += oplog_extents_packed(f->pieces[0].extents, f->pieces[0].n_extents);
        }
        return n;
}

static uint64_t metric(enum metric m) {
        return metric_get(&bed.r.metrics, m);
}

/* What follows goes straight to the content file. */
static void begin_burst(void) {
        burst_add(&store()->burst, 64 * KIB, 0);
}

static void save(const char *name, size_t size) {
        bed_file(&bed, name, size);
        OK(rig_barrier(&bed.r));
}

static const size_t saved_sizes[] = {4 * KIB, (8 * KIB) + 1, 32 * KIB};

/* Each size at the levels none, filesystem and file. */
START_TEST(a_synced_save_stays_in_the_log) {
        const size_t size = saved_sizes[_i / 3];
        begin_at((enum sync_level)(_i % 3));
        save("large", (32 * KIB) + 1);
        ck_assert_uint_eq(files_in_extents(), 1);
        const uint64_t flushes = metric(METRIC_CONTENT_FLUSHES);
        for (unsigned i = 0; i < 20; i++)
                save(name_of(i % 10), size);
        ck_assert_uint_eq(metric(METRIC_CONTENT_FLUSHES), flushes);
        if (_i % 2)
                bed_reopen(&bed);
        OK(rig_checkpoint(&bed.r, CHECKPOINT_NORMAL));
        ck_assert_uint_eq(files_in_extents(), 11); /* none is in a row */
        ck_assert_uint_eq(store()->later, 0);
        bed_reopen(&bed);
}
END_TEST

/* Whatever is accepted fits into the content file, although another program fills the disk. */
START_TEST(a_save_in_the_log_keeps_its_room) {
        begin_at(LEVEL_FILESYSTEM);
        const struct store_ops *ops = bed.r.store->ops;
        const size_t size = (4 * KIB) + 1;
        simdisk_set_capacity(bed.disk, simdisk_used(bed.disk) + (2 * MIB));
        save("first", size);
        simdisk_set_capacity(bed.disk, simdisk_used(bed.disk));
        const uint64_t room = content_file_size(store()->content);
        unsigned n = 0;
        for (; ops->reserve(bed.r.store, size, false) == 0; n++) {
                ck_assert_uint_lt(n * size, room);
                save(name_of(n), size);
                ops->release(bed.r.store, size);
        }
        ck_assert_uint_gt(n, 10);
        ck_assert(ops->wants_checkpoint(bed.r.store));
        simdisk_set_capacity(bed.disk, simdisk_used(bed.disk) + (128 * KIB)); /* for the rows */
        OK(rig_checkpoint(&bed.r, CHECKPOINT_NORMAL));
        ck_assert(ballast_is_held(store()->ballast));
        ck_assert_uint_eq(content_file_size(store()->content), room);
        ck_assert_uint_eq(files_in_extents(), n + 1);
        bed_reopen(&bed);
}
END_TEST

START_TEST(a_pause_ends_a_burst) {
        struct burst b = {0};
        for (unsigned i = 0; i < 100; i++)
                burst_add(&b, KIB, 1000);
        ck_assert(burst_is_on(&b, OPLOG_RECORD_MAX, 2000));
        ck_assert(!burst_is_on(&b, OPLOG_RECORD_MAX, 7000));
        burst_add(&b, 0, 5000); /* the creation of the next file */
        ck_assert(!burst_is_on(&b, OPLOG_RECORD_MAX, 7000));
        burst_add(&b, KIB, 7000);
        ck_assert(!burst_is_on(&b, OPLOG_RECORD_MAX, 7000));
}
END_TEST

START_TEST(padding_is_written_once_per_barrier) {
        begin_at(LEVEL_FILESYSTEM);
        begin_burst();
        uint64_t before = metric(METRIC_CONTENT_BYTES);
        write_files(100, 4097);
        ck_assert_uint_eq(metric(METRIC_CONTENT_BYTES) - before, 101 * (uint64_t)CONTENT_UNIT);
        bed_reopen(&bed);
}
END_TEST

START_TEST(a_trickle_without_barriers_is_no_burst) {
        struct burst slow = {0}, fast = {0};
        for (uint64_t i = 0; i < 100; i++) {
                burst_add(&slow, KIB, i * 1000);
                burst_add(&fast, KIB, i * 100);
        }
        ck_assert(!burst_is_on(&slow, OPLOG_RECORD_MAX, 100000));
        ck_assert(burst_is_on(&fast, OPLOG_RECORD_MAX, 10000));
}
END_TEST

START_TEST(small_files_are_packed_only_in_a_burst) {
        begin_at(LEVEL_FILESYSTEM);
        uint64_t flushes = metric(METRIC_CONTENT_FLUSHES);
        for (unsigned i = 0; i < 100; i++) {
                bed_file(&bed, name_of(i), SMALL);
                OK(rig_barrier(&bed.r));
        }
        ck_assert_uint_eq(metric(METRIC_CONTENT_FLUSHES), flushes);
        write_files(100, 1023);
        ck_assert_uint_eq(files_in_extents(), 0);
        OK(rig_barrier(&bed.r)); /* the burst outlasts one barrier */
        write_files(100, 1024);
        ck_assert_uint_eq(files_in_extents(), 100);
        OK(rig_barrier(&bed.r));
        OK(rig_barrier(&bed.r));
        write_files(100, 1024);
        ck_assert_uint_eq(files_in_extents(), 100 - 32);
        bed_reopen(&bed);
}
END_TEST

START_TEST(packing_does_not_postpone_checkpoints) {
        begin_at(LEVEL_FILESYSTEM);
        for (unsigned i = 0; i < 6000; i++) {
                bed_file(&bed, "f", SMALL);
                OK(rig_settle(&bed.r));
        }
        ck_assert_uint_eq(metric(METRIC_CHECKPOINTS), 5);
        ck_assert_uint_le(content_file_size(store()->content), (4 * MIB) + CONTENT_UNIT);
}
END_TEST

START_TEST(level_file_keeps_small_files_in_the_log) {
        begin_at(LEVEL_FILE);
        uint64_t flushes = metric(METRIC_CONTENT_FLUSHES);
        write_files(100, SMALL);
        ck_assert_uint_eq(metric(METRIC_CONTENT_FLUSHES), flushes);
}
END_TEST

START_TEST(an_edited_small_file_is_one_piece) {
        begin_at(LEVEL_FILESYSTEM);
        write_files(40, SMALL);
        OK(rig_checkpoint(&bed.r, CHECKPOINT_NORMAL));
        ck_assert_ptr_nonnull(file_find(store(), rig_lookup(&bed.r, "f39")));
        OK(rig_append(&bed.r, "f39", "more", 4));
        OK(rig_checkpoint(&bed.r, CHECKPOINT_NORMAL));
        ck_assert_ptr_null(file_find(store(), rig_lookup(&bed.r, "f39")));
        bed_reopen(&bed);
}
END_TEST

/* A file of 1 MiB is written anew after 511 edits. */
START_TEST(the_limit_of_edits_follows_the_size) {
        begin_at(LEVEL_FILESYSTEM);
        const unsigned most = 511;
        bed_file(&bed, "f", MIB);
        for (unsigned i = 0; i < most; i++) {
                OK(rig_append(&bed.r, "f", "ab", 2));
                if (i == most / 2)
                        OK(rig_checkpoint(&bed.r, CHECKPOINT_NORMAL));
        }
        bed_reopen(&bed);
        const struct file *f = file_find(store(), rig_lookup(&bed.r, "f"));
        ck_assert(f && f->n == most + 1);
        OK(rig_append(&bed.r, "f", "ab", 2));
        ck_assert_uint_eq(files_in_extents(), 0);
        OK(rig_checkpoint(&bed.r, CHECKPOINT_NORMAL));
        bed_reopen(&bed);
}
END_TEST

/* The other history has the same files, at feature level _i. */
START_TEST(a_takeover_packs_at_any_feature_level) {
        begin_at(LEVEL_FILESYSTEM);
        struct rig other;
        rig_init(&other, &(struct store_config){.path = "other/db",
                                                .feature_level = (unsigned)_i,
                                                .log_size = 4 * MIB,
                                                .disk = simdisk_disk(bed.disk)});
        OK(rig_open(&other));
        begin_burst();
        uint8_t data[5000];
        for (unsigned i = 0; i < 80; i++) {
                size_t len = i < 40 ? sizeof(data) : SMALL;
                rig_bytes(&other, data, len);
                OK(rig_create(&other, name_of(i), S_IFREG | 0644));
                OK(rig_replace(&other, name_of(i), data, len));
                if (i >= 10)
                        continue;
                OK(rig_create(&bed.r, name_of(i), S_IFREG | 0644));
                OK(rig_replace(&bed.r, name_of(i), data, len));
        }
        OK(rig_checkpoint(&bed.r, CHECKPOINT_NORMAL));
        ck_assert_uint_eq(packed_files(), 9);
        OK(bed.r.store->ops->replace(bed.r.store, &other.state, 1, NULL, NULL));
        bed_kill(&bed);
        OK(rig_open(&bed.r));
        ck_assert(hash128_equal(state_digest(&bed.r.state), state_digest(&other.state)));
        ck_assert_uint_eq(files_in_extents(), 80);
        ck_assert_uint_eq(packed_files(), 78);
        rig_done(&other);
}
END_TEST

START_TEST(a_unit_is_free_when_its_last_content_is) {
        begin_at(LEVEL_FILESYSTEM);
        begin_burst();
        write_files(8, 6144); /* two to three units */
        for (unsigned i = 0; i < 8; i += 2)
                OK(rig_unlink(&bed.r, name_of(i)));
        OK(rig_checkpoint(&bed.r, CHECKPOINT_NORMAL));
        ck_assert_uint_eq(content_live_bytes(store()->content), 8 * (uint64_t)CONTENT_UNIT);
        bed_reopen(&bed);
        ck_assert_uint_eq(content_live_bytes(store()->content), 8 * (uint64_t)CONTENT_UNIT);
        for (unsigned i = 1; i < 8; i += 2)
                OK(rig_unlink(&bed.r, name_of(i)));
        OK(rig_checkpoint(&bed.r, CHECKPOINT_NORMAL));
        ck_assert_uint_eq(content_live_bytes(store()->content), 0);
}
END_TEST

START_TEST(small_files_do_not_take_reserved_room) {
        begin_at(LEVEL_FILESYSTEM);
        const struct store_ops *ops = bed.r.store->ops;
        bed_file(&bed, "large", 64 * KIB);
        uint64_t room = content_file_size(store()->content) - (64 * KIB) - CONTENT_UNIT;
        OK(ops->reserve(bed.r.store, room, false));
        simdisk_set_capacity(bed.disk, simdisk_used(bed.disk));
        write_files(50, SMALL);
        ck_assert_uint_eq(files_in_extents(), 1);
        ck_assert(ballast_is_held(store()->ballast));
        bed_file(&bed, "reserved", room);
        ops->release(bed.r.store, room);
        ck_assert(ballast_is_held(store()->ballast));
        bed_reopen(&bed);
}
END_TEST

/* Leaves 100 files of SMALL bytes, spread over twice the units that they need. */
static void fragment(void) {
        begin_at(LEVEL_FILESYSTEM);
        bed_file(&bed, "large", 64 * KIB);
        write_files(200, SMALL);
        OK(rig_unlink(&bed.r, "large"));
        for (unsigned i = 0; i < 200; i += 2)
                OK(rig_unlink(&bed.r, name_of(i)));
        OK(rig_checkpoint(&bed.r, CHECKPOINT_NORMAL));
        ck_assert_uint_eq(content_live_bytes(store()->content), 74 * (uint64_t)CONTENT_UNIT);
        ck_assert(!bed.r.store->ops->wants_checkpoint(bed.r.store)); /* there is room */
}

static void refuse_a_write(void) {
        ck_assert_int_eq(bed.r.store->ops->reserve(bed.r.store, 16 * MIB, false), -ENOSPC);
}

/* The refused reservation begins the first round, though nothing else needs a checkpoint. */
static void run_short_of_space(void) {
        simdisk_set_capacity(bed.disk, simdisk_used(bed.disk) + MIB);
        refuse_a_write();
        ck_assert(bed.r.store->ops->wants_checkpoint(bed.r.store));
}

static void assert_compaction_ends(void) {
        for (unsigned round = 0; bed.r.store->ops->wants_checkpoint(bed.r.store); round++) {
                ck_assert_uint_lt(round, 6);
                OK(rig_checkpoint(&bed.r, CHECKPOINT_NORMAL));
        }
        ck_assert_uint_le(content_live_bytes(store()->content), 40 * (uint64_t)CONTENT_UNIT);
        ck_assert_uint_eq(store()->compaction.reserved, 0);
        ck_assert_uint_eq(files_in_extents(), 100);
        refuse_a_write();
        ck_assert(!bed.r.store->ops->wants_checkpoint(bed.r.store));
}

START_TEST(a_full_disk_is_compacted) {
        fragment();
        run_short_of_space();
        assert_compaction_ends();
        bed_reopen(&bed);
}
END_TEST

/* Reserves all free units but `left`, on a disk that has no others. Returns the bytes. */
static uint64_t reserve_all_but(uint64_t left) {
        simdisk_set_capacity(bed.disk, simdisk_used(bed.disk));
        uint64_t bytes = content_spare_bytes(store()->content) - (left * CONTENT_UNIT);
        OK(bed.r.store->ops->reserve(bed.r.store, bytes, false));
        return bytes;
}

/* The refused writer holds all free units itself, and a small write follows its failure. */
START_TEST(compaction_begins_when_there_is_room_for_it) {
        fragment();
        const struct store_ops *ops = bed.r.store->ops;
        uint64_t held = reserve_all_but(0);
        refuse_a_write();
        simdisk_set_capacity(bed.disk, simdisk_used(bed.disk) + MIB);
        ck_assert(!ops->wants_checkpoint(bed.r.store));
        simdisk_fail(bed.disk,
                     &(struct simdisk_fault){SIMDISK_ALLOCATE, CONTENT, 1, true, -ENOSPC});
        OK(rig_create(&bed.r, "a", S_IFREG | 0644));
        OK(rig_checkpoint(&bed.r, CHECKPOINT_NORMAL));
        ops->release(bed.r.store, held);
        OK(ops->reserve(bed.r.store, 100, false));
        OK(rig_create(&bed.r, "b", S_IFREG | 0644));
        OK(rig_checkpoint(&bed.r, CHECKPOINT_NORMAL));
        assert_compaction_ends();
}
END_TEST

/* The filesystem reports free space that it does not give to the content file. */
START_TEST(compaction_uses_the_room_that_it_can_get) {
        fragment();
        (void)reserve_all_but(12); /* held to the end */
        simdisk_fail(bed.disk,
                     &(struct simdisk_fault){SIMDISK_ALLOCATE, CONTENT, 1, true, -ENOSPC});
        run_short_of_space();
        assert_compaction_ends();
}
END_TEST

/* Every flush and every 16th write of a round fails in turn, and then the power does. */
START_TEST(compaction_loses_nothing) {
        for (uint64_t nth = 1;; nth += _i == 0 ? 1 : 16) {
                fragment();
                run_short_of_space();
                simdisk_fail(bed.disk, &(struct simdisk_fault){.kinds = _i == 0 ? SIMDISK_SYNC
                                                                                : SIMDISK_WRITE,
                                                               .nth = nth,
                                                               .error = -EIO});
                (void)rig_checkpoint(&bed.r, CHECKPOINT_NORMAL); /* fails, but for the last */
                bool hit = simdisk_fault_hits(bed.disk) > 0;
                uint64_t seq = bed.r.state.pos.seq;
                simdisk_fail(bed.disk, NULL);
                rig_close(&bed.r);
                simdisk_crash(bed.disk, &(struct simdisk_crash){SIMDISK_NOW, SIMDISK_TORN, nth});
                OK(rig_open(&bed.r));
                ck_assert(!bed.r.loaded.read_only);
                OK(rig_verify(&bed.r, seq, seq));
                if (!hit) {
                        ck_assert_uint_gt(nth, 3);
                        break;
                }
                end();
        }
}
END_TEST

/* Units that held a file's content at the last barrier, until a checkpoint may have freed them. */
static bool synced[8192];
static unsigned writes_into_synced, writes_inside_a_unit;

static void watch(void *ctx, const char *path, uint64_t offset, uint64_t n, bool direct) {
        (void)ctx;
        (void)direct;
        if (strcmp(path, CONTENT) != 0)
                return;
        writes_inside_a_unit += offset % CONTENT_UNIT != 0;
        for (uint64_t unit = offset / CONTENT_UNIT; unit * CONTENT_UNIT < offset + n; unit++)
                writes_into_synced += unit >= ARRAY_LEN(synced) || synced[unit];
}

static void note_synced_piece(const struct file_piece *p) {
        for (const struct oplog_extent *e = p->extents; e < p->extents + p->n_extents; e++)
                for (uint64_t unit = e->offset / CONTENT_UNIT;
                     unit * CONTENT_UNIT < e->offset + e->length; unit++)
                        synced[unit] = true;
}

static void note_synced(void) {
        GHashTableIter it;
        gpointer value = NULL;
        g_hash_table_iter_init(&it, store()->files);
        while (g_hash_table_iter_next(&it, NULL, &value)) {
                const struct file *f = value;
                for (size_t i = 0; i < f->n; i++)
                        note_synced_piece(&f->pieces[i]);
        }
}

START_TEST(a_unit_with_synced_content_is_not_written) {
        begin_at(LEVEL_FILESYSTEM);
        bed.r.random = (uint64_t)_i;
        memset(synced, 0, sizeof(synced));
        writes_into_synced = writes_inside_a_unit = 0;
        simdisk_watch(bed.disk, watch, NULL);
        for (unsigned step = 0; step < 1000; step++) {
                uint64_t what = rig_random(&bed.r, 100);
                if (what == 0) {
                        OK(rig_checkpoint(&bed.r, CHECKPOINT_NORMAL));
                        memset(synced, 0, sizeof(synced));
                        note_synced();
                } else if (what < 6) {
                        OK(rig_barrier(&bed.r));
                        note_synced();
                } else if (what < 60) {
                        const char *name = name_of((unsigned)rig_random(&bed.r, 50));
                        bed_file(&bed, name, 500 + rig_random(&bed.r, 9000));
                } else {
                        OK(rig_any(&bed.r, 12000));
                }
        }
        ck_assert_uint_eq(writes_into_synced, 0);
        ck_assert_uint_gt(writes_inside_a_unit, 300);
        simdisk_watch(bed.disk, NULL, NULL);
        bed_reopen(&bed);
        bed_reopen(&bed); /* replay wrote the contents again */
}
END_TEST

/* A cut record's content may lie in a unit that an earlier record keeps in use. */
START_TEST(the_copy_of_a_cut_has_the_shared_unit) {
        begin_at(LEVEL_FILESYSTEM);
        begin_burst();
        write_files(2, 5000);
        uint8_t written[5000];
        uint8_t saved[sizeof(written)];
        const uint64_t at = CONTENT_UNIT + sizeof(written);
        bed_kill(&bed);
        OK(simdisk_poke(bed.disk, CONTENT, at + 4000, "damage", 6));
        OK(simdisk_peek(bed.disk, CONTENT, at, written, sizeof(written)));
        OK(rig_open(&bed.r));
        OK(rig_verify(&bed.r, 3, 3));
        OK(simdisk_peek(bed.disk, DB "-cut-content", at, saved, sizeof(saved)));
        ck_assert_mem_eq(saved, written, sizeof(saved));
}
END_TEST

static Suite *suite_pack(void) {
        Suite *s = suite_create("pack");
        TCase *t = tcase_create("all");
        tcase_add_checked_fixture(t, NULL, end);
        tcase_add_loop_test(t, a_synced_save_stays_in_the_log, 0, 9);
        tcase_add_test(t, a_save_in_the_log_keeps_its_room);
        tcase_add_test(t, a_pause_ends_a_burst);
        tcase_add_test(t, padding_is_written_once_per_barrier);
        tcase_add_test(t, small_files_are_packed_only_in_a_burst);
        tcase_add_test(t, a_trickle_without_barriers_is_no_burst);
        tcase_add_test(t, packing_does_not_postpone_checkpoints);
        tcase_add_test(t, level_file_keeps_small_files_in_the_log);
        tcase_add_test(t, an_edited_small_file_is_one_piece);
        tcase_add_test(t, the_limit_of_edits_follows_the_size);
        tcase_add_loop_test(t, a_takeover_packs_at_any_feature_level, 1, 3);
        tcase_add_test(t, a_unit_is_free_when_its_last_content_is);
        tcase_add_test(t, small_files_do_not_take_reserved_room);
        tcase_add_test(t, a_full_disk_is_compacted);
        tcase_add_test(t, compaction_begins_when_there_is_room_for_it);
        tcase_add_test(t, compaction_uses_the_room_that_it_can_get);
        tcase_add_loop_test(t, compaction_loses_nothing, 0, 2);
        tcase_add_loop_test(t, a_unit_with_synced_content_is_not_written, 1, 4);
        tcase_add_test(t, the_copy_of_a_cut_has_the_shared_unit);
        suite_add_tcase(s, t);
        return s;
}
UNIT_SUITE(suite_pack)
