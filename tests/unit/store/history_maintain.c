/* history_maintain.c: pruning in steps. The stored usage must always equal a count of the tables,
 * also after a power cut while flushes run beside those steps. */
#include "history/history_private.h"
#include "history/prune/history_contents.h"
#include "history/repair/history_scan.h"
#include "simdisk.h"
#include "store_private.h"
#include "store_rig.h"
#include "unit.h"

#include "base/log.h"

#define MUST(call) ck_assert_int_eq(call, 0)

static void init_rig(struct rig *r, struct simdisk *disk, const char *boot_id) {
        log_set_level(LOG_LEVEL_ERROR);
        rig_init(r, &(struct store_config){.path = "d/db",
                                           .level = LEVEL_FILESYSTEM,
                                           .log_size = 4 * MIB,
                                           .feature_level = FEATURE_LEVEL_NEWEST,
                                           .history = true,
                                           .boot_id = boot_id,
                                           .disk = simdisk_disk(disk)});
}

/* Returns the number of steps. */
static unsigned maintain(struct store *s) {
        unsigned steps = 0;

        for (; s->ops->wants_maintenance(s) != MAINTENANCE_NONE; steps++)
                POST(steps < 100 && s->ops->maintain(s) == 0);
        return steps;
}

struct recount {
        const struct history_usage *stored; /* says which versions are promoted */
        struct history_usage usage;
        uint64_t bytes;
};

static void count_version(void *recount, const char *path, const struct history_row *row) {
        struct recount *c = recount;
        struct history_queue one = history_row_usage(row);

        POST(row->label.queue.kind != QUEUE_NONE);
        POST(history_path_is_held(path) || strcmp(path, row->label.path) == 0);
        one.key = history_usage_queue_of(c->stored, one.key, row->id);
        history_usage_add(&c->usage, one);
}

static bool count_path(void *recount, const char *path, const struct history_entry *x) {
        struct recount *c = recount;

        c->bytes += history_entry_bytes(path);
        for (size_t i = 0; i < x->n; i++)
                c->bytes += x->refs[i].bytes;
        if (x->n == 0)
                c->usage.bare_bytes += history_entry_bytes(path);
        if (x->n == 0 && position_cmp(x->floor.pos, c->usage.bare_floor) > 0)
                c->usage.bare_floor = x->floor.pos;
        return true;
}

/* Returns the size of the history. */
static uint64_t assert_sound(struct rig *r) {
        static struct history_entry entry;
        struct sqlite_store *s = STORE_OF(r->store);
        CLEANUP(history_rows_done) struct history_rows rows = {.home = s->home};
        CLEANUP(history_usage_done) struct history_usage stored = {0};
        char cursor[LIMIT_PATH + 1] = "";
        struct history_faults faults;
        struct history_meta meta;
        struct recount c = {.stored = &stored};

        MUST(history_verify(s->home, s->content, s->meta.pos, &(struct history_scan_ops){0},
                            &faults));
        ck_assert_uint_eq(faults.rows + faults.contents, 0);
        MUST(history_db_get_meta(s->home, &meta));
        MUST(history_db_get_usage(s->home, &meta, &stored));
        history_usage_reset(&c.usage, true);
        MUST(history_rows_each(&rows, &(struct history_selection){0}, count_version, &c));
        ck_assert_int_eq(history_db_each_entry(s->home, cursor, &entry, count_path, &c), -ENOENT);
        ck_assert_uint_eq(meta.bytes, c.bytes);
        ck_assert_uint_eq(stored.bare_bytes, c.usage.bare_bytes);
        ck_assert_int_ge(position_cmp(stored.bare_floor, c.usage.bare_floor), 0);
        ck_assert_uint_eq(stored.queues->len, c.usage.queues->len);
        for (guint i = 0; i < stored.queues->len; i++) {
                const struct history_queue *q =
                        &g_array_index(stored.queues, struct history_queue, i);
                const struct history_queue *wanted = history_usage_find(&c.usage, q->key);
                POST(wanted != NULL);
                ck_assert_uint_eq(q->bytes, wanted->bytes);
                ck_assert_uint_eq(q->extent_bytes, wanted->extent_bytes);
                ck_assert_uint_le(q->oldest, wanted->oldest);
        }
        history_usage_done(&c.usage);
        return meta.bytes;
}

/* What 0.7.0 does to the blocks that it writes. The store is opened again. */
static void drop_some_labels(struct rig *r) {
        struct sqlite_store *s = STORE_OF(r->store);
        struct history_meta meta;

        MUST(home_begin(s->home));
        for (uint64_t key = 0;;) {
                CLEANUP(history_block_done) struct history_block b = {0};
                if (history_db_next_block(s->home, HISTORY_VERSIONS, key + 1, &b) < 0)
                        break;
                key = history_block_key(&b);
                if (rig_random(r, 4) == 0)
                        continue;
                enc_reset(&b.paths);
                MUST(history_db_delete_block(s->home, HISTORY_VERSIONS, key));
                MUST(history_db_put_block(s->home, HISTORY_VERSIONS, &b));
        }
        MUST(history_db_get_meta(s->home, &meta));
        meta.serial++;
        MUST(history_db_put_meta(s->home, &meta));
        MUST(home_commit(s->home, &s->meta));
        rig_close(r);
        MUST(rig_open(r));
}

static void pass_names(struct rig *r, unsigned count) {
        for (unsigned i = 0; i < count; i++) {
                g_autofree char *name =
                        g_strdup_printf("t%ju", (uintmax_t)rig_random(r, UINT32_MAX));
                POST(rig_create(r, name, 0100644) == 0 && rig_unlink(r, name) == 0);
        }
}

static void random_round(struct rig *r) {
        const char *const versions[] = {"2", "5", "11", ""};
        char request[HISTORY_FORGET_TEXT];

        for (uint64_t n = rig_random(r, 120); n > 0; n--)
                POST(rig_any(r, rig_random(r, 8) == 0 ? 90000 : 9000) == 0);
        pass_names(r, (unsigned)rig_random(r, 60));
        if (rig_random(r, 4) == 0)
                MUST(rig_setting(r, "history_versions_max", versions[rig_random(r, 4)]));
        if (rig_random(r, 12) == 0) {
                history_forget_text(r->state.pos.seq, rig_random(r, 4) == 0 ? "/" : "/a", request);
                MUST(rig_setting(r, HISTORY_FORGET_NAME, request));
        }
        MUST(rig_checkpoint(r, CHECKPOINT_NORMAL));
        if (rig_random(r, 10) == 0)
                drop_some_labels(r);
}

/* The set in memory is the one that a pass over the rows gives. */
static void assert_pruned_paths(struct rig *r) {
        static struct history_entry entry;
        g_autoptr(GPtrArray) kept = g_ptr_array_new_with_free_func(free);
        CLEANUP(pruned_paths_done) struct pruned_paths stored = {};

        MUST(pruned_paths_load(&stored, STORE_OF(r->store)->home, &entry));
        if (!pruned_paths_list(&store_history(r->store)->pruned_paths, "/", kept)) {
                MUST(pruned_paths_load(&store_history(r->store)->pruned_paths,
                                       STORE_OF(r->store)->home, &entry));
                return;
        }
        ck_assert_uint_eq(kept->len, g_hash_table_size(stored.paths));
        for (guint i = 0; i < kept->len; i++)
                ck_assert(g_hash_table_contains(stored.paths, kept->pdata[i]));
}

START_TEST(the_usage_follows_random_operations) {
        const char *seeds = getenv("COTERIE_SEEDS");

        for (uint64_t seed = seeds ? g_ascii_strtoull(seeds, NULL, 10) : 4; seed > 0; seed--) {
                CLEANUP(simdisk_freep) struct simdisk *disk = simdisk_new(NULL);
                struct rig r;
                init_rig(&r, disk, "1");
                r.random = seed;
                MUST(rig_open(&r));
                MUST(rig_setting(&r, "history_bytes_max", "65536"));
                for (unsigned round = 0; round < 40; round++) {
                        random_round(&r);
                        (void)maintain(r.store);
                        ck_assert_uint_le(assert_sound(&r), 64 * KIB);
                        assert_pruned_paths(&r);
                }
                ck_assert_uint_gt(metric_get(&r.metrics, METRIC_HISTORY_PRUNED_BY_SIZE), 0);
                rig_done(&r);
        }
}
END_TEST

/* --- power cuts */

struct promise {
        uint64_t at; /* in the disk's journal */
        uint64_t seq, epoch;
};

struct database_thread {
        struct store *store;
        unsigned steps;
        _Atomic bool done;
};

static void *checkpoint_and_maintain(void *arg) {
        struct database_thread *t = arg;

        POST(t->store->ops->checkpoint_run(t->store) == 0);
        t->steps = maintain(t->store);
        t->done = true;
        return NULL;
}

static void assert_survives(const struct rig *r, struct simdisk *disk, struct promise p,
                            uint64_t at) {
        const struct simdisk_crash how = {.at = at, .keep = SIMDISK_ANY, .seed = at};
        CLEANUP(simdisk_freep) struct simdisk *after = simdisk_crashed(disk, &how);
        struct rig next;

        init_rig(&next, after, "2");
        g_array_set_size(next.digests, 0);
        g_array_append_vals(next.digests, r->digests->data, r->digests->len);
        MUST(rig_open(&next));
        ck_assert_msg(!next.loaded.read_only, "%s", next.loaded.reason);
        MUST(rig_verify(&next, p.seq, r->state.pos.seq));
        ck_assert_uint_ge(next.loaded.promised, p.epoch);
        MUST(rig_checkpoint(&next, CHECKPOINT_NORMAL));
        (void)maintain(next.store);
        ck_assert_uint_le(assert_sound(&next), 64 * KIB);
        ck_assert_uint_gt(atomic_load(&store_history(next.store)->stored), 100);
        rig_done(&next);
}

/* The new contents can land in extents that a step has just freed. */
static void replace_file(struct rig *r, unsigned i) {
        g_autofree char *name = g_strdup_printf("f%u", i % 20);
        uint8_t content[40000];

        rig_bytes(r, content, sizeof(content));
        MUST(rig_create(r, name, 0100644));
        MUST(rig_replace(r, name, content, sizeof(content)));
}

START_TEST(a_power_cut_between_steps_and_flushes_loses_nothing) {
        CLEANUP(simdisk_freep)
        struct simdisk *disk = simdisk_new(&(struct simdisk_config){.history = true});
        g_autoptr(GArray) promises = g_array_new(FALSE, FALSE, sizeof(struct promise));
        pthread_t thread;
        struct rig r;

        init_rig(&r, disk, "1");
        MUST(rig_open(&r));
        for (unsigned i = 0; i < 40; i++) {
                replace_file(&r, i);
                pass_names(&r, 150);
        }
        MUST(rig_checkpoint(&r, CHECKPOINT_NORMAL));
        drop_some_labels(&r);
        MUST(rig_setting(&r, "history_bytes_max", "65536"));
        MUST(rig_barrier(&r));
        simdisk_settle(disk);
        struct promise p = {0, r.durable, 0};
        struct database_thread t = {.store = r.store};
        MUST(r.store->ops->checkpoint_prepare(r.store, &r.state, CHECKPOINT_NORMAL));
        MUST(pthread_create(&thread, NULL, checkpoint_and_maintain, &t));
        g_array_append_val(promises, p);
        while (!t.done && promises->len < 100) {
                replace_file(&r, promises->len);
                MUST(rig_barrier(&r));
                MUST(r.store->ops->set_promised(r.store, p.epoch + 1));
                p = (struct promise){simdisk_position(disk), r.durable, p.epoch + 1};
                g_array_append_val(promises, p);
                while (!t.done && simdisk_position(disk) == p.at)
                        g_usleep(100); /* until the other thread writes */
        }
        MUST(pthread_join(thread, NULL));
        ck_assert_uint_ge(t.steps, 2);
        for (uint64_t cut = 1, i = 0; cut <= 12; cut++) {
                const uint64_t at = simdisk_position(disk) * cut / 12;
                while (i < promises->len && g_array_index(promises, struct promise, i).at <= at)
                        p = g_array_index(promises, struct promise, i++);
                assert_survives(&r, disk, p, at);
        }
        rig_done(&r);
}
END_TEST

static Suite *history_maintain_suite(void) {
        const TTest *const tests[] = {the_usage_follows_random_operations,
                                      a_power_cut_between_steps_and_flushes_loses_nothing};

        return suite_of("history_maintain", tests, ARRAY_LEN(tests));
}
UNIT_SUITE(history_maintain_suite)
