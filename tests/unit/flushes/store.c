/* store.c: the flushes that reach the kernel in each step of a store's life. */
#include "recorder.h"
#include "store_rig.h"
#include "workdir.h"

#include "base/io.h"
#include "base/log.h"
#include "home/vfs.h"
#include "store/exchange.h"
#include "store/whole.h"
#include "store_private.h"

#include <fcntl.h>
#include <sqlite3.h>
#include <sys/stat.h>
#include <unistd.h>

#define CONTENT "fdatasync db-content"
#define LOG     "fdatasync db-oplog"
#define COMMIT  "fdatasync db-journal, fdatasync db-journal, fdatasync db, fdatasync db-journal"
#define START   LOG ", " COMMIT ", fsync ."

static struct rig rig;

static errint_t create_with_log(const char *path, uint64_t log_size) {
        log_set_level(LOG_LEVEL_ERROR);
        rig_init(&rig, &(struct store_config){.path = path,
                                              .level = LEVEL_FILESYSTEM,
                                              .log_size = log_size,
                                              .feature_level = FEATURE_LEVEL_NEWEST,
                                              .boot_id = "1",
                                              .disk = disk_system()});
        return rig_open(&rig);
}

static errint_t create(const char *path) {
        return create_with_log(path, RIG_SMALL_LOG);
}

static void begin(void) {
        workdir_enter();
        OK(create("db"));
        OK(rig_create(&rig, "a", S_IFREG | 0644));
        (void)recorder_take();
}

static void close_store(void) {
        rig_close(&rig);
        (void)recorder_take();
}

static void write_large_file(void) {
        static uint8_t bytes[40000];

        rig_bytes(&rig, bytes, sizeof(bytes));
        OK(rig_replace(&rig, "a", bytes, sizeof(bytes)));
        OK(rig_write_out(&rig));
}

START_TEST(directories) {
        struct disk *disk = disk_system();

        workdir_enter();
        OK(disk->ops->make_dir(disk, "a/b"));
        CALLS("fsync ., fsync a");
        OK(disk->ops->make_dir(disk, "a/b"));
        CALLS("fsync a");
        OK(disk->ops->sync_dir(disk, "a/b/file"));
        CALLS("fsync a/b");
        recorder.failing_flush = 1;
        ck_assert_int_eq(disk->ops->sync_dir(disk, "a"), -EIO);
}
END_TEST

START_TEST(creation) {
        workdir_enter();
        OK(create("db"));
        CALLS("fdatasync db-journal, fsync ., fdatasync db-journal, fdatasync db, fsync ., "
              "fdatasync db-journal, "                    /* the tables */
              "fsync db-content, fsync ., "               /* the content file */
              "fsync db-oplog, fsync db-oplog, fsync ., " /* the log's zeros, then its header */
              START);
        rig_done(&rig);
}
END_TEST

/* Without the journal, a database that came back after a power cut would be half made. */
START_TEST(a_failed_creation_is_removed_durably) {
        workdir_enter();
        recorder.failing_flush = 1;
        ck_assert_int_eq(create("db"), -EIO);
        const char *calls = recorder_take(); /* SQLite's rollback comes first */
        ck_assert_msg(g_str_has_suffix(calls, "db-journal, fsync ."), "the calls were: %s", calls);
        ck_assert_int_eq(access("db", F_OK), -1);
        rig_done(&rig);
}
END_TEST

START_TEST(barriers_and_epochs) {
        begin();
        write_large_file();
        CALLS("");
        OK(rig_barrier(&rig));
        CALLS(CONTENT ", " LOG);
        OK(rig.store->ops->set_promised(rig.store, 7));
        CALLS(LOG);
        write_large_file();
        OK(rig.store->ops->set_adopted(rig.store, 7));
        CALLS(CONTENT ", " LOG ", " COMMIT); /* a new store is no longer forgetful */
        write_large_file();
        OK(rig.store->ops->set_level(rig.store, LEVEL_FILE, SYNC_FDATASYNC, false, 0));
        CALLS(CONTENT ", " LOG ", " COMMIT);
        recorder.failing_flush = 1;
        ck_assert_int_eq(rig.store->ops->set_promised(rig.store, 8), -EIO);
        rig_done(&rig);
}
END_TEST

START_TEST(each_method_at_level_file) {
        static const char *const expected[] = {
                [SYNC_FDATASYNC] = CONTENT ", fdatasync db-oplog",
                [SYNC_FSYNC] = CONTENT ", fsync db-oplog",
                [SYNC_OPEN_DATASYNC] = CONTENT ", O_DSYNC db-oplog",
                [SYNC_OPEN_SYNC] = CONTENT ", O_SYNC db-oplog",
        };
        CLEANUP(disk_closep) struct disk_file *file = NULL;

        begin();
        for (enum sync_method m = 0; m < ARRAY_LEN(expected); m++) {
                OK(rig.store->ops->set_level(rig.store, LEVEL_FILE, m, false, 0));
                (void)recorder_take();
                write_large_file();
                CALLS(expected[m]);
        }
        close_store();
        rig_done(&rig);
        OK(disk_open(disk_system(), "db-oplog", 0, &file));
        OK(disk_sync(file, SYNC_SYNCFS));
        CALLS("syncfs db-oplog");
}
END_TEST

START_TEST(checkpoints) {
        begin();
        write_large_file();
        OK(rig_checkpoint(&rig, CHECKPOINT_NORMAL));
        CALLS(CONTENT ", " LOG ", " COMMIT);
        write_large_file();
        OK(rig_checkpoint(&rig, CHECKPOINT_CLEAN_STOP));
        CALLS(CONTENT ", " COMMIT);
        rig_done(&rig);
}
END_TEST

/* No barrier has these contents: the checkpoint itself moves them out of the log. */
START_TEST(a_checkpoint_flushes_the_contents_that_it_writes) {
        static const char *const expected[] = {
                [CHECKPOINT_NORMAL] = CONTENT ", " LOG ", " COMMIT,
                [CHECKPOINT_CLEAN_STOP] = CONTENT ", " COMMIT,
        };
        const enum store_checkpoint_kind kinds[] = {CHECKPOINT_NORMAL, CHECKPOINT_CLEAN_STOP};
        uint8_t bytes[6000];

        workdir_enter();
        OK(create_with_log("db", RIG_LARGE_LOG));
        OK(rig_create(&rig, "a", S_IFREG | 0644));
        (void)recorder_take();
        for (size_t i = 0; i < ARRAY_LEN(kinds); i++) {
                rig_bytes(&rig, bytes, sizeof(bytes));
                OK(rig_replace(&rig, "a", bytes, sizeof(bytes)));
                OK(rig_barrier(&rig));
                CALLS(LOG);
                OK(rig_chmod(&rig, "a", 0600));
                OK(rig_checkpoint(&rig, kinds[i]));
                CALLS(expected[kinds[i]]);
        }
        rig_done(&rig);
}
END_TEST

START_TEST(a_barrier_that_waited_leaves_the_next_flush_to_the_checkpoint) {
        static const uint8_t bytes[6000] = {1};
        const struct content_request request = {
                .data = bytes, .len = sizeof(bytes), .stream = CONTENT_STREAM_CHECKPOINT};
        cleanup_free struct oplog_extent *extents = NULL;
        size_t n = 0;

        begin();
        struct sqlite_store *s = STORE_OF(rig.store);
        OK(store_write_content(s, &request, &extents, &n));
        (void)recorder_take();
        s->content_flushing = true; /* the barrier saw an earlier flush, which has ended since */
        OK(store_flush_content(s));
        CALLS("");
        OK(store_flush_for_checkpoint(s, false));
        CALLS(CONTENT);
        rig_done(&rig);
}
END_TEST

/* After a failed commit, the journal may look finished although it is not so on the disk. */
START_TEST(reopening_the_database_flushes_its_journal) {
        struct home_meta meta;

        begin();
        OK(home_reopen(STORE_OF(rig.store)->home, &meta));
        CALLS("fdatasync db-journal, fdatasync db-journal"); /* the first is SQLite's own */
        rig_done(&rig);
}
END_TEST

START_TEST(the_log_is_flushed_before_its_level_changes) {
        begin();
        OK(oplog_set_level(STORE_OF(rig.store)->log, LEVEL_NONE, SYNC_FDATASYNC, false, 0));
        CALLS(LOG);
        rig_done(&rig);
}
END_TEST

START_TEST(sqlite_can_delete_a_file_durably) {
        struct metrics metrics = {0};
        struct vfs *vfs = vfs_new(disk_system(), &metrics, false);
        sqlite3_vfs *calls = sqlite3_vfs_find(vfs_name(vfs));

        workdir_enter();
        workdir_put("journal", "", 0);
        (void)recorder_take();
        ck_assert_int_eq(calls->xDelete(calls, "journal", true), SQLITE_OK);
        CALLS("fsync .");
        vfs_free(vfs);
}
END_TEST

START_TEST(a_start_after_a_kill) {
        begin();
        write_large_file();
        close_store();
        OK(rig_open(&rig));
        CALLS(CONTENT ", " LOG ", " /* before the replay */
              CONTENT ", " LOG ", " /* after writing both again */
              START);
        rig_done(&rig);
}
END_TEST

START_TEST(a_start_that_cuts_the_log) {
        begin();
        write_large_file();
        close_store();
        OK(truncate("db-content", 4 * KIB));
        rig.config.boot_id = "2";
        OK(rig_open(&rig));
        ck_assert(rig.loaded.cut);
        CALLS(CONTENT ", " LOG ", fsync db-cut-oplog.new, rename db-cut-oplog, "
                      "fsync db-cut-content.new, rename db-cut-content, fsync ., " START);
        rig_done(&rig);
}
END_TEST

static void stage_and_commit(enum exchange_kind kind) {
        g_autofree char *path = exchange_staged_path("db", kind);
        struct scrub_findings findings = {0};

        rig_done(&rig);
        OK(create(path));
        const struct scrub_expectation expected = {.digest = state_digest(&rig.state)};
        rig_done(&rig);
        (void)recorder_take();
        OK(exchange_commit(disk_system(), "db", kind, &expected, &findings));
}

/* Each rename is followed by flushes of the target's directory and of the source's. */
#define REPLACE(file) ", rename " file ", fsync ., fsync ."
#define SWAP(file)                                                                                 \
        ", rename db-aside/latest/" file ", fsync db-aside/latest, fsync ., rename " file          \
        ", fsync ., fsync db-aside/ready"

START_TEST(a_repair) {
        begin();
        OK(exchange_begin(disk_system(), "db", EXCHANGE_REPAIR));
        CALLS("fsync .");
        stage_and_commit(EXCHANGE_REPAIR);
        CALLS("fsync ., rename db-repaired, fsync ., fsync .");
        OK(exchange_finish(disk_system(), "db", false));
        CALLS("fsync ." REPLACE("db-journal") REPLACE("db-oplog") REPLACE("db-content")
                      REPLACE("db"));
        OK(exchange_unmark(disk_system(), "db", EXCHANGE_REPAIR));
        CALLS("fsync .");
}
END_TEST

START_TEST(healing) {
        begin();
        OK(exchange_begin(disk_system(), "db", EXCHANGE_HEALING));
        CALLS("fsync ., fsync db-aside");
        stage_and_commit(EXCHANGE_HEALING);
        CALLS("fsync db-aside/new, rename db-aside/ready, fsync db-aside, fsync db-aside");
        OK(exchange_finish(disk_system(), "db", false));
        CALLS("fsync db-aside, fsync db-aside" SWAP("db-journal") SWAP("db-oplog")
                      SWAP("db-content") SWAP("db"));
        OK(exchange_unmark(disk_system(), "db", EXCHANGE_HEALING));
        CALLS("fsync db-aside");
}
END_TEST

START_TEST(leaving_wal_mode) {
        begin();
        close_store();
        rig_done(&rig);
        cleanup_fd int fd = open("db", O_RDWR | O_CLOEXEC);
        OK(io_pwrite_all(fd, "\2\2", 2, 18)); /* SQLite's mark of that mode */
        OK(whole_leave_wal_mode("db", fd));
        CALLS("O_DSYNC db");
}
END_TEST

static Suite *suite(void) {
        const TTest *tests[] = {directories,
                                creation,
                                a_failed_creation_is_removed_durably,
                                barriers_and_epochs,
                                each_method_at_level_file,
                                checkpoints,
                                a_checkpoint_flushes_the_contents_that_it_writes,
                                a_barrier_that_waited_leaves_the_next_flush_to_the_checkpoint,
                                reopening_the_database_flushes_its_journal,
                                the_log_is_flushed_before_its_level_changes,
                                sqlite_can_delete_a_file_durably,
                                a_start_after_a_kill,
                                a_start_that_cuts_the_log,
                                a_repair,
                                healing,
                                leaving_wal_mode};

        return suite_of("flushes.store", tests, ARRAY_LEN(tests));
}
UNIT_SUITE(suite)
