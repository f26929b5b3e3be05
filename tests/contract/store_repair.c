/* store_repair.c: a repair from memory, with a power cut at every point and with every call
 * failing.
 *
 * The damage is the worst kind: the files are an older copy, which looks sound to a start. So after
 * a cut the store must have the whole state, or know that it may have lost some. */
#include "simdisk.h"
#include "store_rig.h"

#include "base/log.h"
#include "store/scrub.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#define CHECK(condition)                                                                           \
        do {                                                                                       \
                if (!(condition)) {                                                                \
                        (void)fprintf(stderr, "line %d, seed %" PRIu64 ", at %" PRIu64 ": %s\n",   \
                                      __LINE__, x->seed, x->at, #condition);                       \
                        exit(1);                                                                   \
                }                                                                                  \
        } while (0)

static const char *const files[] = {"d/db", "d/db-oplog", "d/db-content"};

struct run {
        struct rig rig;
        struct simdisk *disk;
        struct scrub_findings findings;
        uint64_t seed, at;
};

static const struct state *hold(void *rig) {
        return &((struct rig *)rig)->state;
}

static void release(void *rig) {
        (void)rig;
}

static bool is_sound(struct run *x) {
        struct scrub_findings findings;

        CHECK(store_verify(x->rig.store, &(struct scrub_request){0}, &findings) == 0);
        CHECK(findings.damage[0] || findings.damaged_versions == 0);
        return !findings.damage[0];
}

static void work(struct run *x) {
        for (unsigned i = 0; i < 12; i++) {
                CHECK(rig_any(&x->rig, 20000) == 0 && rig_settle(&x->rig) == 0);
                CHECK(i != 6 || rig_checkpoint(&x->rig, CHECKPOINT_NORMAL) == 0);
        }
        CHECK(rig_barrier(&x->rig) == 0);
}

static void begin_damaged(struct run *x, uint64_t seed) {
        *x = (struct run){.seed = seed};
        x->disk = simdisk_new(&(struct simdisk_config){
                .capacity = RIG_SMALL_DISK, .seed = seed, .history = true});
        rig_init(&x->rig, &(struct store_config){.path = files[0],
                                                 .level = (enum sync_level)(seed % 3),
                                                 .direct = true,
                                                 .log_size = 64 * KIB,
                                                 .feature_level = RIG_FEATURE_LEVEL(seed),
                                                 .history = true,
                                                 .boot_id = "1",
                                                 .disk = simdisk_disk(x->disk)});
        x->rig.random = seed;
        CHECK(rig_open(&x->rig) == 0);
        struct store *store = x->rig.store;
        store_enable_repair(store, &(struct store_memory_access){hold, release, &x->rig}, false);
        CHECK(store->ops->set_promised(store, 7) == 0 && store->ops->set_adopted(store, 1) == 0);
        work(x);
        CLEANUP(simdisk_freep)
        struct simdisk *old = simdisk_crashed(
                x->disk, &(struct simdisk_crash){.at = SIMDISK_NOW, .keep = SIMDISK_KEPT});
        work(x);
        const uint64_t changes = simdisk_calls(x->disk, SIMDISK_CHANGES & ~(unsigned)SIMDISK_OPEN);
        CHECK(is_sound(x));
        CHECK(simdisk_calls(x->disk, SIMDISK_CHANGES & ~(unsigned)SIMDISK_OPEN) == changes);
        for (size_t i = 0; i < ARRAY_LEN(files); i++) {
                uint64_t size = 0;
                CHECK(simdisk_file_size(old, files[i], &size) == 0);
                cleanup_free void *bytes = xmalloc(size);
                CHECK(simdisk_peek(old, files[i], 0, bytes, size) == 0);
                CHECK(simdisk_poke(x->disk, files[i], 0, bytes, size) == 0);
        }
        simdisk_settle(x->disk);
        CHECK(!is_sound(x) && store->ops->barrier(store, &(uint64_t){0}) == -ESTALE);
}

static void end(struct run *x) {
        rig_done(&x->rig);
        simdisk_free(x->disk);
}

struct outcome {
        bool complete, forgetful;
};

/* The boot is the same one, so that only the repair can make the store forgetful. */
static struct outcome start_after_cut(struct run *x, uint64_t at, enum simdisk_keep keep) {
        CLEANUP(simdisk_freep)
        struct simdisk *after = simdisk_crashed(
                x->disk, &(struct simdisk_crash){.at = at, .keep = keep, .seed = x->seed + at});
        struct store_config config = x->rig.config;
        struct rig r;

        config.disk = simdisk_disk(after);
        rig_init(&r, &config);
        CHECK(rig_open(&r) == 0 && !r.loaded.read_only && r.loaded.promised == 7);
        const struct outcome outcome = {
                hash128_equal(state_digest(&r.state), state_digest(&x->rig.state)),
                r.loaded.forgetful};
        CHECK(rig_create(&r, "later", 0100644) == 0 && rig_stop(&r) == 0);
        CHECK(rig_open(&r) == 0 && !r.loaded.read_only);
        CHECK(r.loaded.forgetful == outcome.forgetful);
        rig_done(&r);
        return outcome;
}

static uint64_t cut_everywhere(uint64_t seed) {
        struct run run, *x = &run;
        uint64_t lost = 0, marked_at = 0;

        begin_damaged(x, seed);
        const uint64_t first = simdisk_position(x->disk);
        CHECK(store_repair(x->rig.store, &lost, &x->findings) == 0 && is_sound(x));
        const uint64_t last = simdisk_position(x->disk);
        for (x->at = first; x->at <= last; x->at++) {
                if (marked_at == 0 && start_after_cut(x, x->at, SIMDISK_LOST).forgetful)
                        marked_at = x->at;
                const struct outcome outcome = start_after_cut(x, x->at, SIMDISK_ANY);
                CHECK(marked_at == 0 || outcome.complete || outcome.forgetful);
        }
        CHECK(marked_at > first && marked_at <= first + 2); /* creating it, and the flush */
        const struct outcome done = start_after_cut(x, SIMDISK_NOW, SIMDISK_LOST);
        CHECK(done.complete && !done.forgetful);
        end(x);
        return last - first + 1;
}

static uint64_t fail_everywhere(uint64_t seed, uint64_t stride) {
        uint64_t failures = 0, lost = 0;

        for (uint64_t nth = 1 + (seed % stride), hits = 1; hits > 0; nth += stride) {
                struct run run, *x = &run;
                begin_damaged(x, seed);
                x->at = nth;
                simdisk_fail(x->disk, &(struct simdisk_fault){.kinds = SIMDISK_CHANGES,
                                                              .nth = nth,
                                                              .sticky = nth % 2 == seed % 2,
                                                              .error = nth % 3 ? -EIO : -ENOSPC});
                errint_t r = store_repair(x->rig.store, &lost, &x->findings);
                hits = simdisk_fault_hits(x->disk);
                simdisk_fail(x->disk, NULL);
                failures += r < 0;
                CHECK(store_is_damaged(x->rig.store, NULL) == (r < 0));
                CHECK(r == 0 || store_repair(x->rig.store, &lost, &x->findings) == 0);
                CHECK(rig_create(&x->rig, "next", 0100644) == 0 && rig_barrier(&x->rig) == 0);
                CHECK(start_after_cut(x, SIMDISK_NOW, SIMDISK_LOST).complete);
                end(x);
        }
        return failures;
}

int main(int argc, char **argv) {
        const bool full = argc > 1 && strcmp(argv[1], "full") == 0;
        uint64_t cuts = 0, failures = 0;

        log_set_level(LOG_LEVEL_ERROR);
        for (uint64_t seed = 1; seed <= (full ? 24 : 1); seed++) {
                cuts += cut_everywhere(seed);
                failures += fail_everywhere(seed, full ? 1 : 7);
        }
        (void)printf("%" PRIu64 " cuts, %" PRIu64 " failed repairs\n", cuts, failures);
        return cuts == 0 || failures == 0;
}
