/* side_files.c: the order of writes, flushes and renames for each file beside the store's three. */
#include "recorder.h"
#include "workdir.h"

#include "ballast.h"
#include "base/io.h"
#include "config/conf_rollout.h"
#include "engine/conflicts.h"
#include "engine/note.h"
#include "history/history_holds.h"
#include "store/conflict_dir.h"
#include "store/set_aside.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#define USER 1000

/* Runs `call` once for each of its `n` flushes, which then fails. */
#define EACH_FAILURE_IS_REPORTED(n, call)                                                          \
        for (unsigned nth = 1; nth <= (n); nth++) {                                                \
                recorder.failing_flush = nth;                                                      \
                ck_assert_int_eq(call, -EIO);                                                      \
        }

/* For names that contain a time or a digest. */
static void calls_match(const char *pattern) {
        const char *calls = recorder_take();

        ck_assert_msg(g_pattern_match_simple(pattern, calls), "the calls were: %s", calls);
}

static void begin(void) {
        workdir_enter();
        recorder.plain_writes = true;
}

static errint_t replace(const char *path, struct io_options options) {
        return io_replace(AT_FDCWD, path, "text", 4, options);
}

START_TEST(a_replaced_file) {
        begin();
        OK(mkdir("d", 0700));
        OK(replace("d/a", (struct io_options){0}));
        CALLS("write d/a.coterie-partial, fsync d/a.coterie-partial, rename a, fsync d");
        OK(replace("b", (struct io_options){.no_flush = true}));
        CALLS("write b.coterie-partial, rename b");
        recorder.few_features = true;
        OK(replace("c", (struct io_options){.no_flush = true, .exclusive = true}));
        CALLS("write c.coterie-partial, fsync c.coterie-partial, rename c");
        EACH_FAILURE_IS_REPORTED(2, replace("a", (struct io_options){0}));
}
END_TEST

START_TEST(a_file_in_an_unreadable_directory) {
        const uid_t self = geteuid();

        begin();
        OK(chmod(".", 0333));
        OK(seteuid(self ?: USER));
        const errint_t r = replace("a", (struct io_options){0});
        OK(seteuid(self));
        OK(chmod(".", 0700));
        OK(r);
        CALLS("write a.coterie-partial, fsync a.coterie-partial, rename a, syncfs a");
}
END_TEST

START_TEST(the_note) {
        const uint8_t note[REPL_NOTE_SIZE] = {1};

        begin();
        note_write("db", note, false);
        CALLS("write db-note");
        note_write("db", note, true);
        CALLS("write db-note, fdatasync db-note");
        OK(note_replace("db", note));
        CALLS("write db-note, fsync db-note, fsync .");
        EACH_FAILURE_IS_REPORTED(2, note_replace("db", note));
}
END_TEST

START_TEST(a_scrub_compares_each_byte_of_the_note) {
        uint8_t note[REPL_NOTE_SIZE] = {1};

        begin();
        note_write("db", note, false);
        ck_assert(note_matches("db", note));
        for (size_t i = 0; i < sizeof(note); i++) {
                note[i] ^= 1;
                ck_assert(!note_matches("db", note));
                note[i] ^= 1;
        }
}
END_TEST

#define KEEP_OLD "write c.old.coterie-partial, fsync c.old.coterie-partial, rename c.old, fsync ., "
#define PUT_NEW  "write c.coterie-partial, fsync c.coterie-partial, rename c, fsync ."

START_TEST(corosync_conf) {
        begin();
        ck_assert_ptr_null(replace_keeping_old("c", "1", 1, 0644));
        CALLS(PUT_NEW);
        ck_assert_ptr_null(replace_keeping_old("c", "2", 1, 0644));
        CALLS(KEEP_OLD PUT_NEW);
        if (!unit_needs(geteuid() == 0, "root"))
                return;
        OK(chown("c", USER, USER));
        recorder.few_features = true;
        ck_assert_ptr_null(replace_keeping_old("c", "3", 1, 0644));
        calls_match(KEEP_OLD PUT_NEW ", write c (deleted), fsync c (deleted), rename *c, fsync .");
}
END_TEST

START_TEST(attempts_to_heal) {
        begin();
        OK(mkdir("db-aside", 0700));
        OK(set_aside_count_attempt("db"));
        CALLS("fsync db-aside/attempts, fsync db-aside");
        EACH_FAILURE_IS_REPORTED(2, set_aside_count_attempt("db"));
}
END_TEST

START_TEST(the_hold_of_a_revert) {
        begin();
        struct history_holds *holds = history_holds_load("db");
        ck_assert(history_holds_set(holds, "/a", true));
        CALLS("fsync db-holds, fsync .");
        history_holds_free(holds);
}
END_TEST

START_TEST(a_ballast_that_has_to_be_written) {
        begin();
        recorder.few_features = true;
        struct ballast *ballast = ballast_new(disk_system(), "db", 64 * KIB);
        ck_assert(ballast_make(ballast));
        CALLS("write db-ballast, fdatasync db-ballast");
        ballast_free(ballast);
}
END_TEST

START_TEST(conflict_records_of_paths) {
        struct discarded_item items[] = {
                {.kind = DISCARDED_ENTRY, .path = (char[]){"/a"}, .attr.mode = S_IFDIR | 0755},
                {.kind = DISCARDED_ENTRY, .path = (char[]){"/b"}, .attr.mode = S_IFDIR | 0755}};
        const struct discarded list = {.items = items, .n = ARRAY_LEN(items)};
        CLEANUP(conflict_dir_freep) struct conflict_dir *dir = NULL;

        begin();
        EACH_FAILURE_IS_REPORTED(3, conflict_dir_save("db", &list));
        (void)recorder_take();
        OK(conflict_dir_save("db", &list));
        calls_match("fsync ., write db-conflicts/adding, fsync db-conflicts/adding, rename *, "
                    "fsync db-conflicts");
        OK(conflict_dir_save("db", &list));
        CALLS("fsync ., fsync db-conflicts");

        OK(conflict_dir_open("db", false, &dir));
        OK(conflict_dir_lock(dir));
        OK(conflict_dir_load(dir));
        conflict_dir_latest(dir, "/a", CONFLICT_OPEN)->record.status = CONFLICT_DROPPED;
        OK(conflict_dir_commit(dir));
        calls_match("fsync db-conflicts, write db-conflicts/*, fsync db-conflicts/*, "
                    "fsync db-conflicts");
}
END_TEST

START_TEST(conflict_records_of_operations) {
        const struct op op = {.kind = OP_CREATE,
                              .create = {.parent = INO_ROOT, .name = {"a", 1}, .mode = S_IFREG}};
        CLEANUP(state_done) struct state state;
        CLEANUP(enc_done) struct enc head;

        begin();
        state_init(&state);
        enc_init(&head, OP_HEAD_MAX);
        OK(op_encode_head(&op, &head));
        struct conflicts *keeper = conflicts_new("db");
        conflicts_add(keeper, &(struct engine_conflict){.pos = {.epoch = 1, .seq = 2},
                                                        .head = head.data,
                                                        .head_len = head.len,
                                                        .old = &state});
        conflicts_write(keeper);
        calls_match("fsync ., write db-conflicts/*, fsync db-conflicts/*, rename 1-2-*, "
                    "fsync db-conflicts");
        conflicts_free(keeper);
}
END_TEST

static Suite *suite(void) {
        const TTest *tests[] = {a_replaced_file,
                                a_file_in_an_unreadable_directory,
                                the_note,
                                a_scrub_compares_each_byte_of_the_note,
                                corosync_conf,
                                attempts_to_heal,
                                the_hold_of_a_revert,
                                a_ballast_that_has_to_be_written,
                                conflict_records_of_paths,
                                conflict_records_of_operations};

        return suite_of("flushes.side_files", tests, ARRAY_LEN(tests));
}
UNIT_SUITE(suite)
