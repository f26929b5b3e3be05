/* store_exchange.c: both kinds of exchange, with a power cut at every point and failing calls. */
#include "store/exchange.h"
#include "store_helper.h"
#include "unit.h"

#include "base/log.h"

#define LOG_SIZE (64 * KIB)
#define KEPT     DB "-aside/latest/db"

struct scene {
        struct simdisk *sim;
        struct disk *disk;
        enum exchange_kind kind;
        struct hash128 old;
        struct scrub_expectation expected;
        struct scrub_findings findings;
};

/* Opens a sound database, or creates it. With a name, that file is written, and left in the log. */
static struct hash128 use(struct simdisk *sim, const char *path, bool read_only, const char *name) {
        struct bed b = {.disk = sim};

        rig_init(&b.r, &(struct store_config){.path = path,
                                              .level = LEVEL_FILESYSTEM,
                                              .log_size = LOG_SIZE,
                                              .read_only = read_only,
                                              .disk = simdisk_disk(sim)});
        ck_assert_msg(rig_open(&b.r) == 0 && !b.r.loaded.reason[0], "%s", b.r.loaded.reason);
        if (name) {
                bed_file(&b, name, 20000);
                OK(rig_barrier(&b.r));
        }
        const struct hash128 digest = state_digest(&b.r.state);
        rig_done(&b.r);
        return digest;
}

static struct scene scene_new(int kind) {
        struct scene x = {.kind = (enum exchange_kind)kind};

        log_set_level(LOG_LEVEL_ERROR);
        x.sim = simdisk_new(&(struct simdisk_config){.capacity = RIG_SMALL_DISK, .history = true});
        x.disk = simdisk_disk(x.sim);
        x.old = use(x.sim, DB, false, "old");
        return x;
}

static void stage(struct scene *x, const char *name) {
        g_autofree char *path = exchange_staged_path(DB, x->kind);

        OK(exchange_begin(x->disk, DB, x->kind));
        x->expected.digest = use(x->sim, path, false, name);
}

static errint_t exchange(struct scene *x) {
        errint_t r = exchange_commit(x->disk, DB, x->kind, &x->expected, &x->findings);

        return r < 0 ? r : exchange_finish(x->disk, DB, false);
}

/* A reader and a writer find the same state. Returns whether it is the new one. */
static bool is_new_after_cut(const struct scene *x, uint64_t at, enum simdisk_keep keep) {
        CLEANUP(simdisk_freep)
        struct simdisk *cut = simdisk_crashed(x->sim, &(struct simdisk_crash){at, keep, at});
        const struct hash128 seen = use(cut, DB, true, NULL);
        const bool is_new = !hash128_equal(seen, x->old);

        ck_assert(!is_new || hash128_equal(seen, x->expected.digest));
        ck_assert(hash128_equal(use(cut, DB, false, NULL), seen));
        if (is_new && x->kind == EXCHANGE_HEALING)
                ck_assert(hash128_equal(use(cut, KEPT, true, NULL), x->old));
        return is_new;
}

/* The second healing renames a set of old files, and the third removes one. */
START_TEST(a_power_cut_at_every_step) {
        static const char *const names[] = {"first", "second", "third"};
        struct scene x = scene_new(_i);
        const struct hash128 oldest = x.old;

        for (size_t i = 0; i < (x.kind == EXCHANGE_HEALING ? ARRAY_LEN(names) : 1); i++) {
                bool committed = false;
                simdisk_settle(x.sim);
                stage(&x, names[i]);
                OK(exchange(&x));
                OK(exchange_unmark(x.disk, DB, x.kind));
                for (uint64_t at = 0; at <= simdisk_position(x.sim); at++) {
                        committed = is_new_after_cut(&x, at, SIMDISK_LOST) || committed;
                        ck_assert(is_new_after_cut(&x, at, SIMDISK_ANY) || !committed);
                }
                ck_assert(committed);
                x.old = x.expected.digest;
        }
        if (x.kind == EXCHANGE_HEALING)
                ck_assert(hash128_equal(use(x.sim, DB "-aside/oldest/db", true, NULL), oldest));
        simdisk_free(x.sim);
}
END_TEST

START_TEST(a_start_after_each_failure_is_cut_too) {
        for (uint64_t nth = 1, hits = 1; hits > 0; nth++) {
                struct scene x = scene_new(_i);
                stage(&x, "new");
                simdisk_settle(x.sim);
                simdisk_fail(x.sim,
                             &(struct simdisk_fault){.kinds = SIMDISK_RENAME | SIMDISK_SYNC_DIR,
                                                     .nth = nth,
                                                     .error = -EIO});
                const errint_t r = exchange(&x);
                hits = simdisk_fault_hits(x.sim);
                ck_assert_int_eq(r, hits > 0 ? -EIO : 0);
                simdisk_fail(x.sim, NULL);
                uint64_t at = simdisk_position(x.sim);
                OK(exchange_finish(x.disk, DB, true));
                for (; at <= simdisk_position(x.sim); at++)
                        ck_assert(is_new_after_cut(&x, at, SIMDISK_ANY) || r < 0);
                simdisk_free(x.sim);
        }
}
END_TEST

START_TEST(bad_new_files_replace_nothing) {
        static const char *const suffixes[] = {"", "-oplog", "-content", NULL};
        struct scene x = scene_new(_i);
        g_autofree char *staged = exchange_staged_path(DB, x.kind);

        for (size_t i = 0; i < ARRAY_LEN(suffixes); i++) {
                g_autofree char *path = g_strconcat(staged, suffixes[i], NULL);
                stage(&x, "new");
                if (suffixes[i])
                        OK(simdisk_poke(x.sim, path, 4096, "damaged!", 8));
                else
                        x.expected.digest.lo++;
                ck_assert_int_eq(exchange(&x), -EIO);
                ck_assert(g_str_has_prefix(x.findings.damage, staged));
                ck_assert(!is_new_after_cut(&x, SIMDISK_NOW, SIMDISK_KEPT));
        }
        simdisk_free(x.sim);
}
END_TEST

START_TEST(leftovers_count_as_free) {
        struct scene x = scene_new(_i);
        uint64_t capacity = simdisk_used(x.sim);

        do
                simdisk_set_capacity(x.sim, capacity += 4096);
        while (!exchange_healing_fits(x.disk, DB, LOG_SIZE));
        stage(&x, "new");
        if (x.kind == EXCHANGE_REPAIR) /* a real one borrows the ballast */
                OK(x.disk->ops->unlink(x.disk, DB "-repair-ballast"));
        ck_assert(exchange_healing_fits(x.disk, DB, LOG_SIZE));
        simdisk_set_capacity(x.sim, capacity - 4096);
        ck_assert(!exchange_healing_fits(x.disk, DB, LOG_SIZE));
        simdisk_free(x.sim);
}
END_TEST

static Suite *suite_exchange(void) {
        Suite *s = suite_create("exchange");
        TCase *t = tcase_create("all");
        tcase_set_timeout(t, 120);
        tcase_add_loop_test(t, a_power_cut_at_every_step, 0, EXCHANGE_KINDS);
        tcase_add_loop_test(t, a_start_after_each_failure_is_cut_too, 0, EXCHANGE_KINDS);
        tcase_add_loop_test(t, bad_new_files_replace_nothing, 0, EXCHANGE_KINDS);
        tcase_add_loop_test(t, leftovers_count_as_free, 0, EXCHANGE_KINDS);
        suite_add_tcase(s, t);
        return s;
}
UNIT_SUITE(suite_exchange)
