/* checksums.c: each checksum on disk is compared, even where another would cover for it.
 */
#include "store_helper.h"
#include "unit.h"
#include "workdir.h"

#include "base/io.h"
#include "base/log.h"
#include "home/home_private.h"
#include "store/conflict_dir.h"
#include "store/whole.h"
#include "store_private.h"

#include <fcntl.h>
#include <sqlite3.h>
#include <sys/stat.h>

#define DAMAGE_SPARES "UPDATE spares SET data = zeroblob(length(data))"

static struct bed bed;
static struct store_loaded loaded;

static void checkpoint(void) {
        OK(rig_log(&bed.r, 6, "message"));
        OK(rig_write_out(&bed.r));
        (void)whole_maintain(bed.r.store); /* it gets a checkpoint anyway */
        OK(rig_checkpoint(&bed.r, CHECKPOINT_NORMAL));
}

/* An open database with a row in every table of the tree. */
static void begin(void) {
        workdir_enter();
        log_set_level(LOG_LEVEL_ERROR);
        rig_init(&bed.r, &(struct store_config){.path = "db",
                                                .level = LEVEL_FILESYSTEM,
                                                .log_size = RIG_SMALL_LOG,
                                                .feature_level = FEATURE_LEVEL_NEWEST,
                                                .boot_id = "1",
                                                .disk = disk_system()});
        OK(rig_open(&bed.r));
        bed_file(&bed, "small", 100);
        bed_file(&bed, "large", 100000);
        OK(rig_write(&bed.r, "large", 10, "edit", 4));
        OK(rig_setxattr(&bed.r, "small", "user.a", "b", 1));
        checkpoint();
}

static void damage(const char *sql) {
        sqlite3 *db = NULL;

        OK(sqlite3_open("db", &db));
        OK(sqlite3_exec(db, "PRAGMA synchronous = OFF; PRAGMA journal_mode = OFF", NULL, NULL,
                        NULL));
        OK(sqlite3_exec(db, sql, NULL, NULL, NULL));
        ck_assert_msg(sqlite3_changes(db) > 0, "no row: %s", sql);
        OK(sqlite3_close(db));
}

static errint_t load_alone(void) {
        cleanup_fd int fd = open("db", O_RDONLY | O_CLOEXEC);
        CLEANUP(state_done) struct state state;

        state_init(&state);
        loaded = (struct store_loaded){0};
        return whole_load(fd, &state, &loaded);
}

START_TEST(each_damaged_row_is_noticed) {
        static const char *const changes[] = {
                "UPDATE meta SET promised = promised + 1",
                "UPDATE inodes SET crc = crc + 1",
                "UPDATE entries SET crc = crc + 1",
                "UPDATE xattrs SET crc = crc + 1",
                "UPDATE settings SET crc = crc + 1",
                "UPDATE sessions SET crc = crc + 1",
                "UPDATE log SET crc = crc + 1",
                "UPDATE contents SET row_crc = row_crc + 1",
                "UPDATE contents SET data = zeroblob(length(data)) WHERE data NOT NULL",
                "UPDATE edits SET row_crc = row_crc + 1",
                "UPDATE edits SET data = zeroblob(length(data))",
                "DELETE FROM edits",
                "DELETE FROM xattrs",
                "DELETE FROM log",
                DAMAGE_SPARES,
        };
        g_autofree char *sound = NULL;
        gsize size = 0;

        begin();
        OK(rig_stop(&bed.r));
        OK(load_alone());
        ck_assert(g_file_get_contents("db", &sound, &size, NULL));
        for (size_t i = 0; i < ARRAY_LEN(changes); i++) {
                workdir_put("db", sound, size);
                damage(changes[i]);
                ck_assert_msg(load_alone() == -EBADMSG, "unnoticed: %s", changes[i]);
                /* Only a lost row is left to the inode's check of the whole content. */
                ck_assert_int_eq(strstr(loaded.reason, "does not match the inode") != NULL,
                                 strcmp(changes[i], "DELETE FROM edits") == 0);
        }
        rig_done(&bed.r);
}
END_TEST

START_TEST(the_first_checkpoint_renews_damaged_spares) {
        begin();
        OK(rig_stop(&bed.r));
        damage(DAMAGE_SPARES);
        OK(rig_open(&bed.r));
        checkpoint();
        rig_close(&bed.r);
        OK(load_alone());
        rig_done(&bed.r);
}
END_TEST

START_TEST(a_clean_stop_renews_damaged_spares) {
        begin();
        OK(home_exec(STORE_OF(bed.r.store)->home, DAMAGE_SPARES));
        OK(rig_stop(&bed.r));
        OK(load_alone());
        rig_done(&bed.r);
}
END_TEST

/* The record is sound, so only the comparison with memory can tell. */
START_TEST(an_edit_with_another_checksum_is_not_copied_from_the_log) {
        begin();
        OK(rig_write(&bed.r, "large", 20, "more", 4));
        OK(rig_write_out(&bed.r));
        struct file *file = file_find(STORE_OF(bed.r.store), rig_lookup(&bed.r, "large"));
        file->pieces[file->n - 1].crc ^= 1;
        OK(rig_stop(&bed.r));
        OK(load_alone());
        rig_done(&bed.r);
}
END_TEST

START_TEST(a_damaged_lineage_is_ignored) {
        begin();
        OK(rig_stop(&bed.r));
        OK(rig_open(&bed.r));
        ck_assert_uint_lt(bed.r.state.lineage.base_seq, bed.r.state.pos.seq);
        OK(rig_stop(&bed.r));
        damage("UPDATE lineage SET crc = crc + 1");
        OK(rig_open(&bed.r));
        ck_assert_uint_eq(bed.r.state.lineage.base_seq, bed.r.state.pos.seq);
        rig_done(&bed.r);
}
END_TEST

START_TEST(damaged_content_of_a_conflict_record_is_not_served) {
        struct discarded_item item = {
                .kind = DISCARDED_ENTRY, .path = (char[]){"/a"}, .attr.mode = S_IFREG};
        CLEANUP(conflict_dir_freep) struct conflict_dir *dir = NULL;

        workdir_enter();
        OK(blob_edit(NULL, 0, &(struct extent){.length = 4}, 1, "text", 4, 4, &item.content));
        OK(conflict_dir_save("db", &(struct discarded){.items = &item, .n = 1}));
        blob_unref(item.content);
        OK(conflict_dir_open("db", false, &dir));
        OK(conflict_dir_load(dir));
        const struct stored_conflict *s = conflict_dir_latest(dir, "/a", CONFLICT_OPEN);
        cleanup_fd int fd = openat(dir->fd, s->file->name, O_WRONLY | O_CLOEXEC);
        OK(io_pwrite_all(fd, "?", 1, s->record.content_offset + s->record.content_len - 1));
        ck_assert_int_eq(conflict_dir_read(dir, s, &item), -EBADMSG);
}
END_TEST

static Suite *suite(void) {
        const TTest *tests[] = {each_damaged_row_is_noticed,
                                the_first_checkpoint_renews_damaged_spares,
                                a_clean_stop_renews_damaged_spares,
                                an_edit_with_another_checksum_is_not_copied_from_the_log,
                                a_damaged_lineage_is_ignored,
                                damaged_content_of_a_conflict_record_is_not_served};

        return suite_of("store.checksums", tests, ARRAY_LEN(tests));
}
UNIT_SUITE(suite)
