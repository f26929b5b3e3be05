/* history_views.c: what a view reads depends on what it shows. Work is counted in SQLite's steps.
 */
#include "history/history_private.h"
#include "history/history_sql.h"
#include "store_helper.h"
#include "store_private.h"
#include "unit.h"

#include "base/log.h"

static struct bed bed;

static void begin(void) {
        log_set_level(LOG_LEVEL_ERROR);
        bed.disk = simdisk_new(nullptr);
        rig_init(&bed.r, &(struct store_config){.path = DB,
                                                .level = LEVEL_NONE,
                                                .log_size = 16 * MIB,
                                                .feature_level = FEATURE_LEVEL_NEWEST,
                                                .history = true,
                                                .boot_id = "1",
                                                .disk = simdisk_disk(bed.disk)});
        OK(rig_open(&bed.r));
        store_history(bed.r.store)->check_due_ms = UINT64_MAX; /* it would scan a small history */
}

static void end(void) {
        rig_done(&bed.r);
        simdisk_free(bed.disk);
}

static void create(const char *prefix, unsigned count) {
        for (unsigned i = 0; i < count; i++) {
                g_autofree char *name = g_strdup_printf("%s%u", prefix, i);
                POST(rig_create(&bed.r, name, 0100644) == 0);
        }
}

/* One more version of each file, in an order that is not that of the names. */
static void rewrite(unsigned count, unsigned round) {
        for (unsigned i = 0; i < count; i++) {
                g_autofree char *name = g_strdup_printf("f%u", (i * 7 + round * 101) % count);
                g_autofree char *text = g_strdup_printf("%u of %u", round, i);
                POST(rig_replace(&bed.r, name, text, strlen(text)) == 0);
        }
        OK(rig_checkpoint(&bed.r, CHECKPOINT_NORMAL));
}

/* Since the last call. */
static int counted(enum statement which, int counter) {
        sqlite3_stmt *st = STORE_OF(bed.r.store)->home->history[which];

        return st ? sqlite3_stmt_status(st, counter, true) : 0;
}

struct work {
        int blocks, row_steps;
        size_t paths, versions;
};

static struct work take_work(void) {
        return (struct work){.blocks = counted(NEXT_VERSIONS, SQLITE_STMTSTATUS_RUN),
                             .row_steps = counted(NEXT_ENTRY, SQLITE_STMTSTATUS_VM_STEP) +
                                          counted(GET_ENTRY, SQLITE_STMTSTATUS_VM_STEP)};
}

enum manner { CHANGED, LOOKING_BACK, ONLY_FLOORS };

static struct work list(struct position after, enum manner manner) {
        CLEANUP(history_view_closep) struct history_view *v = nullptr;
        struct history_path p = {.path = ""};
        size_t paths = 0, versions = 0;
        errint_t r = 0;

        (void)take_work();
        OK(history_view_open(store_history(bed.r.store), "/", bed.r.state.pos, &v));
        if (manner == LOOKING_BACK)
                history_view_look_back(v);
        if (manner == ONLY_FLOORS)
                history_view_only_floors(v, after);
        history_view_narrow(v, after);
        while ((r = history_view_next(v, p.path, after, &p)) == 0) {
                paths++;
                versions += p.n;
        }
        ck_assert_int_eq(r, -ENOENT);
        struct work w = take_work();
        w.paths = paths;
        w.versions = versions;
        return w;
}

START_TEST(waiting_versions_do_not_search_the_rows_again) {
        begin();
        create("untouched", 3000);
        const struct position before = bed.r.state.pos;
        create("first", 17000);
        OK(rig_checkpoint(&bed.r, CHECKPOINT_NORMAL));
        create("last", 300);
        const struct work waiting = list(before, CHANGED);
        OK(rig_checkpoint(&bed.r, CHECKPOINT_NORMAL));
        const struct work stored = list(before, CHANGED);
        ck_assert_uint_eq(waiting.versions, 17300);
        ck_assert_uint_eq(stored.versions, 17300);
        ck_assert_int_le(waiting.row_steps, stored.row_steps + stored.row_steps / 10);
        end();
}
END_TEST

START_TEST(a_listing_unpacks_each_block_once) {
        begin();
        create("f", 600);
        for (unsigned round = 0; round < 30; round++)
                rewrite(600, round);
        const struct work all = list((struct position){}, CHANGED);
        ck_assert_uint_eq(all.versions, 31 * 600);
        ck_assert_int_le(all.blocks, (int)all.versions / 50);
        end();
}
END_TEST

START_TEST(the_last_changes_read_no_old_versions) {
        begin();
        create("f", 600);
        create("untouched", 5000);
        for (unsigned round = 0; round < 30; round++)
                rewrite(600, round);
        const struct position before = bed.r.state.pos;
        OK(rig_unlink(&bed.r, "f1"));
        OK(rig_replace(&bed.r, "f2", "new", 3));
        OK(rig_checkpoint(&bed.r, CHECKPOINT_NORMAL));
        const struct work changed = list(before, CHANGED), back = list(before, LOOKING_BACK);
        ck_assert_uint_eq(changed.versions, 2);
        ck_assert_uint_eq(back.versions, 3); /* also the save before the removal */
        ck_assert_int_le(changed.blocks + back.blocks, 8);
        ck_assert_int_le(changed.row_steps, 500);
        const struct work floors = list((struct position){}, ONLY_FLOORS);
        ck_assert_uint_le(floors.paths, 1);
        ck_assert_int_le(floors.row_steps, 500);
        end();
}
END_TEST

static Suite *history_views_suite(void) {
        const TTest *const tests[] = {waiting_versions_do_not_search_the_rows_again,
                                      a_listing_unpacks_each_block_once,
                                      the_last_changes_read_no_old_versions};

        return suite_of("history_views", tests, ARRAY_LEN(tests));
}
UNIT_SUITE(history_views_suite)
