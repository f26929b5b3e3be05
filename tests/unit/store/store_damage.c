/* store_damage.c: damage to what was durable is no torn tail, and what is cut off is saved. */
#include "oplog/oplog_format.h"
#include "store_helper.h"
#include "store_private.h"
#include "unit.h"

#include "base/log.h"
#include <string.h>

#define LOG      DB "-oplog"
#define CONTENT  DB "-content"
#define LOG_SIZE (64 * KIB)

static const char *const names[] = {"a", "b", "c", "d"};

static bool omits_stamps;

typeof(oplog_set_stamp) __real_oplog_set_stamp, __wrap_oplog_set_stamp;
void __wrap_oplog_set_stamp(struct oplog *l, struct oplog_stamp stamp) {
        if (!omits_stamps)
                __real_oplog_set_stamp(l, stamp);
}

/* At feature level 1, the log gets no stamps, like those that releases up to 0.9.0 have left. */
static void begin(struct bed *b, unsigned feature_level, enum sync_level level) {
        omits_stamps = feature_level == 1;
        *b = (struct bed){.disk = simdisk_new(&(struct simdisk_config){.capacity = 4 * MIB})};
        rig_init(&b->r, &(struct store_config){.path = DB,
                                               .level = level,
                                               .direct = true,
                                               .log_size = LOG_SIZE,
                                               .feature_level = feature_level,
                                               .boot_id = "1",
                                               .disk = simdisk_disk(b->disk)});
        log_set_level(LOG_LEVEL_ERROR);
        OK(rig_open(&b->r));
}

/* Syncs four files, one after the other. File i is written by operation 2 * i + 2. */
static void sync_four(struct bed *b, size_t size) {
        for (size_t i = 0; i < ARRAY_LEN(names); i++) {
                bed_file(b, names[i], size);
                OK(rig_barrier(&b->r));
        }
}

static struct sqlite_store *store_of(const struct bed *b) {
        static_assert(offsetof(struct sqlite_store, base) == 0, "the cast needs it first");
        return (struct sqlite_store *)b->r.store;
}

static struct record_place place_of(const struct bed *b, uint64_t seq) {
        const struct sqlite_store *s = store_of(b);
        const struct record_index *index = &s->index[s->half];
        return index->places[seq - index->first_seq];
}

static uint64_t extent_of(const struct bed *b, const char *name) {
        return file_find(store_of(b), rig_lookup(&b->r, name))->pieces[0].extents[0].offset;
}

static void flip(struct bed *b, const char *path, uint64_t at) {
        uint8_t byte = 0;
        OK(simdisk_peek(b->disk, path, at, &byte, 1));
        byte ^= 0x55;
        OK(simdisk_poke(b->disk, path, at, &byte, 1));
}

static void lose_page(struct bed *b, uint64_t at) {
        static const uint8_t zeros[OPLOG_PAGE];
        OK(simdisk_poke(b->disk, LOG, at / OPLOG_PAGE * OPLOG_PAGE, zeros, sizeof(zeros)));
}

static void expect_rescue(struct bed *b) {
        OK(rig_open(&b->r));
        ck_assert(b->r.loaded.read_only);
        ck_assert_ptr_nonnull(strstr(b->r.loaded.reason, "synced data is damaged"));
}

static void expect_saved(struct bed *b, const char *copy, uint64_t at, const uint8_t *page) {
        uint8_t saved[OPLOG_PAGE];
        OK(simdisk_peek(b->disk, copy, at, saved, sizeof(saved)));
        ck_assert_mem_eq(saved, page, sizeof(saved));
}

START_TEST(every_byte_before_the_last_sync) {
        struct bed b;
        struct record_place places[6];
        begin(&b, 2, (enum sync_level)_i);
        sync_four(&b, 20);
        for (size_t i = 0; i < ARRAY_LEN(places); i++)
                places[i] = place_of(&b, i + 1);
        bed_kill(&b);
        b.r.config.boot_id = "2";
        uint64_t written = simdisk_bytes_written(b.disk, NULL);
        for (size_t i = 0; i < ARRAY_LEN(places); i++)
                for (uint64_t at = places[i].offset; at < places[i].offset + places[i].len; at++) {
                        flip(&b, LOG, at);
                        expect_rescue(&b);
                        ck_assert_uint_eq(b.r.state.pos.seq, i);
                        bed_kill(&b);
                        flip(&b, LOG, at);
                }
        ck_assert_uint_eq(simdisk_bytes_written(b.disk, NULL), written);
        OK(rig_open(&b.r));
        OK(rig_verify(&b.r, 8, 8));
        bed_end(&b);
}
END_TEST

/* Also after a checkpoint, in the other half, and after a restart. */
START_TEST(a_lost_page) {
        struct bed b;
        begin(&b, 2, LEVEL_FILESYSTEM);
        bed_file(&b, "first", 20);
        if (_i == 1)
                OK(rig_checkpoint(&b.r, CHECKPOINT_NORMAL));
        sync_four(&b, 20);
        uint64_t at = place_of(&b, _i == 2 ? 10 : 3).offset;
        if (_i == 2) {
                bed_reopen(&b);
                bed_file(&b, "later", 20);
        }
        bed_kill(&b);
        lose_page(&b, at);
        expect_rescue(&b);
        bed_end(&b);
}
END_TEST

START_TEST(a_lost_promise) {
        struct bed b;
        begin(&b, 2, LEVEL_FILESYSTEM);
        OK(b.r.store->ops->set_promised(b.r.store, 5));
        OK(b.r.store->ops->set_adopted(b.r.store, 5));
        bed_kill(&b);
        lose_page(&b, OPLOG_PAGE);
        expect_rescue(&b);
        bed_end(&b);
}
END_TEST

START_TEST(damaged_content_hides_no_later_file) {
        struct bed b;
        begin(&b, 2, LEVEL_FILESYSTEM);
        sync_four(&b, 9000);
        uint64_t first = extent_of(&b, "a"), third = extent_of(&b, "c");
        bed_kill(&b);
        flip(&b, CONTENT, first + 100);
        flip(&b, CONTENT, third + 100);
        uint64_t written = simdisk_bytes_written(b.disk, NULL);
        expect_rescue(&b);
        ck_assert_uint_eq(simdisk_bytes_written(b.disk, NULL), written);
        ck_assert_uint_eq(b.r.state.pos.seq, 8);
        ck_assert_uint_eq(b.r.loaded.n_damaged, 2);
        ck_assert_uint_eq(b.r.loaded.damaged[0], rig_lookup(&b.r, "a"));
        ck_assert_uint_eq(b.r.loaded.damaged[1], rig_lookup(&b.r, "c"));
        bed_end(&b);
}
END_TEST

START_TEST(stamps_begin_with_the_upgrade) {
        struct bed b;
        struct oplog_stamp stamp = {0};
        begin(&b, 1, LEVEL_FILESYSTEM);
        sync_four(&b, 20);
        struct sqlite_store *s = store_of(&b);
        ck_assert_uint_eq(oplog_find_stamps(s->log, 0, s->salt[0], &stamp), 0);
        omits_stamps = false;
        OK(rig_setting(&b.r, FEATURE_LEVEL_NAME, "4"));
        OK(rig_barrier(&b.r));
        bed_file(&b, "later", 20);
        bed_kill(&b);
        lose_page(&b, OPLOG_PAGE);
        expect_rescue(&b);
        bed_end(&b);
}
END_TEST

/* Without proof, the start goes on: at level 1, and for the last sync at level 2. */
START_TEST(what_is_cut_is_saved) {
        struct bed b;
        uint8_t log[OPLOG_PAGE], content[CONTENT_UNIT];
        begin(&b, _i == 2 ? 2 : 1, LEVEL_FILESYSTEM);
        sync_four(&b, 9000);
        uint64_t page = place_of(&b, 7).offset, extent = extent_of(&b, "d");
        uint64_t damaged = extent_of(&b, _i == 2 ? "d" : "a") + CONTENT_UNIT;
        bed_kill(&b);
        OK(simdisk_peek(b.disk, LOG, page, log, sizeof(log)));
        OK(simdisk_peek(b.disk, CONTENT, extent, content, sizeof(content)));
        if (_i == 0)
                lose_page(&b, OPLOG_PAGE);
        else
                flip(&b, CONTENT, damaged);
        OK(rig_open(&b.r));
        ck_assert(!b.r.loaded.read_only);
        OK(rig_verify(&b.r, 0, 7));
        bed_file(&b, "later", 40000);
        bed_reopen(&b); /* cuts nothing, so the copies stay */
        expect_saved(&b, DB "-cut-oplog", page, log);
        expect_saved(&b, DB "-cut-content", extent, content);
        bed_end(&b);
}
END_TEST

START_TEST(a_copy_fails_no_start) {
        struct bed b;
        uint64_t size = 0;
        begin(&b, 1, LEVEL_FILESYSTEM);
        sync_four(&b, 20);
        bed_kill(&b);
        lose_page(&b, UINT64_C(2) * OPLOG_PAGE);
        simdisk_fail(b.disk, &(struct simdisk_fault){.kinds = SIMDISK_WRITE,
                                                     .path_part = "-cut",
                                                     .nth = 2,
                                                     .sticky = true,
                                                     .error = -ENOSPC});
        OK(rig_open(&b.r));
        ck_assert_uint_eq(simdisk_fault_hits(b.disk), 1);
        ck_assert_int_eq(simdisk_file_size(b.disk, DB "-cut-oplog.new", &size), -ENOENT);
        OK(rig_verify(&b.r, 2, 2));
        bed_file(&b, "later", 20);
        bed_end(&b);
}
END_TEST

/* The records repeat only 16 bits of their salt, so those of an earlier one can seem to follow. */
START_TEST(records_of_an_earlier_salt_do_not_continue) {
        struct bed b;
        begin(&b, 2, (enum sync_level)_i);
        sync_four(&b, 20);
        struct sqlite_store *s = store_of(&b);
        for (uint64_t end = 0; end <= OPLOG_PAGE; end += OPLOG_PAGE)
                ck_assert(!oplog_seems_to_continue(s->log, 0, s->salt[0] + 65536, end, 0));
        bed_end(&b);
}
END_TEST

START_TEST(golden_stamp) {
        struct oplog_walk walk;
        struct oplog_stamp stamp = {.seq = 0x01020304050607, .epochs = 0x0a0b0c0d}, back = {0};
        uint8_t bytes[OPLOG_STAMP_SIZE];
        g_autofree char *golden = NULL;
        g_autoptr(GString) hex = g_string_new("");
        oplog_walk_init(&walk, 1);
        oplog_stamp_encode(stamp, walk.key, bytes);
        for (size_t i = 0; i < sizeof(bytes); i++)
                g_string_append_printf(hex, "%02x", bytes[i]);
        ck_assert(g_file_get_contents(unit_data("oplog/stamp-v1.hex"), &golden, NULL, NULL));
        ck_assert_str_eq(hex->str, g_strchomp(golden));
        ck_assert(oplog_stamp_decode(bytes, walk.key, &back));
        ck_assert(back.seq == stamp.seq && back.epochs == stamp.epochs);
        ck_assert(!oplog_stamp_decode(bytes, walk.key + 1, &back));
        for (size_t bit = 0; bit < 8 * sizeof(bytes); bit++) {
                bytes[bit / 8] ^= (uint8_t)(1u << bit % 8);
                ck_assert(!oplog_stamp_decode(bytes, walk.key, &back));
                bytes[bit / 8] ^= (uint8_t)(1u << bit % 8);
        }
}
END_TEST

static Suite *suite_damage(void) {
        Suite *s = suite_create("damage");
        TCase *t = tcase_create("all");
        tcase_add_loop_test(t, every_byte_before_the_last_sync, LEVEL_NONE, LEVEL_FILE + 1);
        tcase_add_loop_test(t, a_lost_page, 0, 3);
        tcase_add_test(t, a_lost_promise);
        tcase_add_test(t, damaged_content_hides_no_later_file);
        tcase_add_test(t, stamps_begin_with_the_upgrade);
        tcase_add_loop_test(t, what_is_cut_is_saved, 0, 3);
        tcase_add_test(t, a_copy_fails_no_start);
        tcase_add_loop_test(t, records_of_an_earlier_salt_do_not_continue, LEVEL_NONE,
                            LEVEL_FILE + 1);
        tcase_add_test(t, golden_stamp);
        suite_add_tcase(s, t);
        return s;
}
UNIT_SUITE(suite_damage)
