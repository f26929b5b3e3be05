/* history_checks.c: each check of the history's tables, with damage that no other check sees. */
#include "history/repair/history_probe.h"
#include "history/repair/history_scan.h"
#include "home/home_private.h"
#include "store_helper.h"
#include "store_private.h"
#include "unit.h"
#include "workdir.h"

#include "base/log.h"
#include "store/scrub.h"

#include <sqlite3.h>
#include <stdio.h>
#include <sys/stat.h>

static struct bed bed;

static struct sqlite_store *store(void) {
        return STORE_OF(bed.r.store);
}

/* Every table of the history has a row. */
static void begin_on(struct disk *disk) {
        log_set_level(LOG_LEVEL_ERROR);
        rig_init(&bed.r, &(struct store_config){.path = DB,
                                                .level = LEVEL_FILESYSTEM,
                                                .log_size = RIG_LARGE_LOG,
                                                .feature_level = FEATURE_LEVEL_NEWEST,
                                                .history = true,
                                                .boot_id = "1",
                                                .disk = disk});
        OK(rig_open(&bed.r));
        for (unsigned i = 0; i < 2; i++) {
                bed_file(&bed, "a", 100000);
                bed_file(&bed, "c", 100);
                OK(rig_checkpoint(&bed.r, CHECKPOINT_NORMAL));
        }
}

static void begin(void) {
        bed.disk = simdisk_new(NULL);
        begin_on(simdisk_disk(bed.disk));
}

static void damage(const char *sql) {
        OK(home_exec(store()->home, sql));
        ck_assert_msg(sqlite3_changes(store()->home->db) > 0, "no row: %s", sql);
}

static struct history_faults faults(void) {
        struct history_faults found;

        OK(history_verify(store()->home, store()->content, store()->meta.pos,
                          &(struct history_scan_ops){0}, &found));
        return found;
}

static uint64_t faults_of_scan(void) {
        CLEANUP(history_scan_freep) struct history_scan *scan = NULL;

        OK(history_scan(store()->home, &(struct history_scan_ops){0}, &scan));
        return scan->faults;
}

/* Otherwise, the number of versions alone would show a missing row. */
static void set_version_count(uint64_t count) {
        struct history_meta meta;

        OK(history_db_get_meta(store()->home, &meta));
        meta.count = count;
        OK(history_db_put_meta(store()->home, &meta));
}

START_TEST(the_probe_and_the_scan_notice_each_damaged_table) {
        static const char *const changes[] = {
                "DELETE FROM history_paths WHERE path = CAST('/c' AS BLOB)",
                "DELETE FROM history_extents",
                "DELETE FROM history_contents",
                "UPDATE history_contents SET ino = ino + 100",
                "UPDATE history_usage SET data = zeroblob(length(data))",
                "UPDATE history_usage SET id = 1",
                "UPDATE history_timeline SET data = zeroblob(length(data))",
                "UPDATE history_timeline SET id = 1",
        };

        for (size_t i = 0; i < ARRAY_LEN(changes); i++) {
                begin();
                set_version_count(1);
                ck_assert_uint_eq(faults().rows, 0);
                ck_assert_uint_eq(faults_of_scan(), 0);
                damage(changes[i]);
                ck_assert_msg(faults().rows > 0, "unnoticed by the probe: %s", changes[i]);
                ck_assert_msg(faults_of_scan() > 0, "unnoticed by the scan: %s", changes[i]);
                bed_end(&bed);
        }
}
END_TEST

static bool note_first_byte(void *offset, const struct history_place *place) {
        *(uint64_t *)offset = place->extents[0].offset;
        return true;
}

START_TEST(a_scrub_notices_a_damaged_old_content) {
        uint64_t offset = 0;
        uint8_t byte = 0;

        begin();
        ck_assert(history_probe(store()->home, note_first_byte, &offset));
        ck_assert_uint_eq(faults().contents, 0);
        OK(simdisk_peek(bed.disk, DB "-content", offset, &byte, 1));
        byte ^= 1;
        OK(simdisk_poke(bed.disk, DB "-content", offset, &byte, 1));
        ck_assert_uint_eq(faults().contents, 1);
        ck_assert_uint_eq(faults().rows, 0);
        bed_end(&bed);
}
END_TEST

START_TEST(a_usage_row_under_another_key_is_refused) {
        CLEANUP(history_usage_done) struct history_usage usage = {0};
        struct history_meta meta;

        begin();
        OK(history_db_get_meta(store()->home, &meta));
        OK(history_db_get_usage(store()->home, &meta, &usage));
        damage("UPDATE history_usage SET id = -1");
        ck_assert_int_eq(history_db_get_usage(store()->home, &meta, &usage), -EBADMSG);
        bed_end(&bed);
}
END_TEST

/* The view is opened first, because that would scan so small a history. */
START_TEST(a_path_with_a_damaged_key_does_not_pass_for_absent) {
        struct history_view *view = NULL;
        struct history_path path;

        begin();
        OK(history_view_open(store_history(bed.r.store), "/c", bed.r.state.pos, &view));
        damage("UPDATE history_paths SET path = CAST('/b' AS BLOB)"
               " WHERE path = CAST('/c' AS BLOB)");
        ck_assert_int_eq(history_view_next(view, "", (struct position){0}, &path), -EBADMSG);
        history_view_close(view);
        bed_end(&bed);
}
END_TEST

static const struct state *hold_state(void *rig) {
        return &((struct rig *)rig)->state;
}

static void release_state(void *rig) {
        (void)rig;
}

static void enable_repair(bool watch) {
        const struct store_memory_access memory = {hold_state, release_state, &bed.r};

        store_enable_repair(bed.r.store, &memory, watch);
}

/* Loading reads rows, and does not look at a page's count of its unused bytes. */
static void damage_page_of_inodes(void) {
        const size_t fragmented_bytes = 7; /* in the header of a page */
        sqlite3_stmt *st = NULL;

        OK(sqlite3_prepare_v2(store()->home->db,
                              "SELECT rootpage FROM sqlite_master WHERE name = 'inodes'", -1, &st,
                              NULL));
        ck_assert_int_eq(sqlite3_step(st), SQLITE_ROW);
        const uint64_t page = (uint64_t)sqlite3_column_int64(st, 0);
        OK(sqlite3_finalize(st));
        OK(simdisk_poke(bed.disk, DB, (page - 1) * HOME_PAGE_SIZE + fragmented_bytes, "\x30", 1));
}

START_TEST(a_scrub_that_leaves_out_the_history_checks_the_pages_of_the_tree) {
        const struct scrub_request quick = {.quick = true};
        struct scrub_findings findings;

        begin();
        enable_repair(false);
        set_version_count(1000000);
        OK(store_verify(bed.r.store, &quick, &findings));
        ck_assert(findings.partial);
        ck_assert_str_eq(findings.damage, "");
        damage_page_of_inodes();
        OK(store_verify(bed.r.store, &quick, &findings));
        ck_assert(findings.partial);
        ck_assert_str_ne(findings.damage, "");
        bed_end(&bed);
}
END_TEST

static int64_t stored_skew(void) {
        CLEANUP(timeline_freep) struct timeline *timeline = NULL;
        struct position end;

        OK(history_db_get_timeline(store()->home, &end, &timeline));
        return timeline_skew(timeline, 1, bed.r.state.pos);
}

/* The rig's operations come from node 1, with a time in 2023. */
START_TEST(a_skew_is_stored_without_a_checkpoint) {
        begin();
        struct store *s = bed.r.store;
        ck_assert_int_eq(s->ops->wants_maintenance(s), MAINTENANCE_NONE);
        bed.r.arrival = ARRIVAL_REMOTE;
        OK(rig_chmod(&bed.r, "c", 0600));
        ck_assert_int_eq(stored_skew(), 0);
        ck_assert(!s->ops->wants_checkpoint(s));
        ck_assert_int_eq(s->ops->wants_maintenance(s), MAINTENANCE_WANTED);
        OK(s->ops->maintain(s));
        ck_assert_int_lt(stored_skew(), 0);
        ck_assert_int_eq(s->ops->wants_maintenance(s), MAINTENANCE_NONE);
        bed_end(&bed);
}
END_TEST

START_TEST(maintenance_does_not_write_to_a_database_that_was_moved) {
        workdir_enter();
        OK(mkdir("d", 0700));
        begin_on(disk_system());
        struct store *s = bed.r.store;
        enable_repair(true);
        bed.r.arrival = ARRIVAL_REMOTE; /* a skew gives it something to write */
        OK(rig_chmod(&bed.r, "c", 0600));
        ck_assert_int_eq(s->ops->wants_maintenance(s), MAINTENANCE_WANTED);
        OK(rename(DB, "moved"));
        OK(s->ops->maintain(s));
        ck_assert(store_is_damaged(s, NULL));
        ck_assert_int_eq(stored_skew(), 0);
        rig_done(&bed.r);
}
END_TEST

static Suite *suite(void) {
        const TTest *tests[] = {the_probe_and_the_scan_notice_each_damaged_table,
                                a_scrub_notices_a_damaged_old_content,
                                a_usage_row_under_another_key_is_refused,
                                a_path_with_a_damaged_key_does_not_pass_for_absent,
                                a_scrub_that_leaves_out_the_history_checks_the_pages_of_the_tree,
                                a_skew_is_stored_without_a_checkpoint,
                                maintenance_does_not_write_to_a_database_that_was_moved};

        return suite_of("store.history_checks", tests, ARRAY_LEN(tests));
}
UNIT_SUITE(suite)
