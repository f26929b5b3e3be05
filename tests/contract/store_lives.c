/* store_lives.c: several lives of one database, with drawn faults of the disk that come one after the other: what one failure leaves behind
 * is met by the next call, the next start or a power cut. store_faults.c has each single one; what is asked is the same, and besides:
 *
 *   what was acknowledged and is gone after a power cut is told (forgetful)
 *   a rescue ends the trouble, or the store has failed
 *   no extent is lost: what the content file holds is what a start finds in use */
#include "simdisk.h"
#include "store_private.h"
#include "store_rig.h"

#include "base/log.h"
#include <inttypes.h>
#include <malloc.h>
#include <stdio.h>
#include <string.h>

struct lives {
        struct rig r;
        struct simdisk *disk;
        uint64_t seed, durable, written, acknowledged; /* the last: before a power cut */
        unsigned boot;
        char boot_id[16];
        bool prepared; /* a checkpoint is to be run */
};

static int complain(const struct lives *x, const char *why) {
        fprintf(stderr, "seed %" PRIu64 ", operation %" PRIu64 ": %s (%s)\n", x->seed, x->r.state.pos.seq, why, x->r.loaded.reason);
        return -1;
}

static void draw_fault(struct lives *x) {
        static const char *const parts[] = {NULL, "-oplog", "-content", "-journal", "d/db", "-ballast"};
        static const errint_t errors[] = {-EIO, -EIO, -ENOSPC, -EDQUOT};
        static const unsigned kinds[] = {
                SIMDISK_SYNC,    SIMDISK_WRITE, SIMDISK_SYNC | SIMDISK_WRITE, SIMDISK_ALLOCATE | SIMDISK_WRITE, SIMDISK_READ,
                SIMDISK_CHANGES, SIMDISK_ALL};
        struct rig *r = &x->r;
        simdisk_fail(x->disk, &(struct simdisk_fault){.kinds = kinds[rig_random(r, ARRAY_LEN(kinds))],
                                                      .path_part = parts[rig_random(r, ARRAY_LEN(parts))],
                                                      .nth = 1 + rig_random(r, rig_random(r, 2) ? 3 : 25),
                                                      .sticky = rig_random(r, 4) == 0,
                                                      .error = errors[rig_random(r, ARRAY_LEN(errors))]});
}

/* A kill, and sometimes a power cut. */
static void end_life(struct lives *x) {
        rig_close(&x->r);
        simdisk_kill(x->disk);
        x->prepared = false;
        if (rig_random(&x->r, 3) > 0)
                return;
        simdisk_fail(x->disk, NULL);
        simdisk_crash(x->disk, &(struct simdisk_crash){.at = SIMDISK_NOW, .keep = SIMDISK_ANY, .seed = rig_random(&x->r, UINT32_MAX)});
        x->acknowledged = MAX_OF(x->acknowledged, x->written);
        x->written = x->durable;
        (void)snprintf(x->boot_id, sizeof(x->boot_id), "%u", ++x->boot); /* fits */
}

static int begin_life(struct lives *x) {
        struct rig *r = &x->r;
        bool faulty = rig_random(r, 5) == 0;
        simdisk_fail(x->disk, NULL);
        if (faulty)
                draw_fault(x);
        r->config.level = (enum sync_level)rig_random(r, 3);
        r->config.method = (enum sync_method)rig_random(r, SYNC_SYNCFS);
        r->config.direct = rig_random(r, 2);
        errint_t e = rig_open(r);
        if (e < 0 && r->loaded.reason[0] == '\0')
                return complain(x, "refused without a reason");
        if (!faulty && (e < 0 || r->loaded.read_only))
                return complain(x, "does not open on a disk that is well");
        if (e < 0 || r->loaded.read_only) {
                end_life(x);
                return 0;
        }
        if (!r->loaded.forgetful && r->state.pos.seq < x->acknowledged)
                return complain(x, "has forgotten, and does not say so");
        if (rig_verify(r, MAX_OF(x->durable, x->written), r->digests->len - 1) < 0)
                return complain(x, "not a state that it should be");
        x->acknowledged = x->written = x->durable = r->state.pos.seq; /* a start brings to the medium what it finds */
        r->number += 1000;
        return 0;
}

static errint_t run_prepared(struct lives *x) {
        x->prepared = false;
        return x->r.store->ops->checkpoint_run(x->r.store);
}

static errint_t checkpoint(struct lives *x) {
        struct rig *r = &x->r;
        if (x->prepared)
                return run_prepared(x);
        if (rig_random(r, 2))
                return rig_checkpoint(r, CHECKPOINT_NORMAL);
        errint_t e = r->store->ops->checkpoint_prepare(r->store, &r->state, CHECKPOINT_NORMAL);
        x->prepared = e == 0;
        return e;
}

/* What takes no checkpoint beside it. */
static errint_t change_store(struct lives *x) {
        static const uint8_t id[CLUSTER_ID_SIZE] = {1};
        struct rig *r = &x->r;
        const struct store_ops *ops = r->store->ops;
        enum sync_level level = (enum sync_level)rig_random(r, 3);
        errint_t e;
        switch (rig_random(r, 4)) {
        case 0:
                e = ops->set_level(r->store, level, (enum sync_method)rig_random(r, SYNC_SYNCFS), false, 0);
                if (e == 0)
                        r->config.level = level;
                break;
        case 1:
                e = ops->set_adopted(r->store, 1);
                break;
        case 2:
                e = ops->replace(r->store, &r->state, 1, NULL, NULL);
                break;
        default:
                return ops->set_cluster_id(r->store, id);
        }
        if (e == 0)
                r->durable = r->written = r->state.pos.seq;
        return e;
}

static errint_t step(struct lives *x) {
        struct rig *r = &x->r;
        bool full = r->store->ops->must_wait(r->store);
        uint64_t what = full ? 1 : rig_random(r, 14);
        errint_t e = 0;
        if (what == 0) {
                e = rig_barrier(r);
        } else if (what <= 2) {
                e = checkpoint(x);
                if (!full && disk_is_full(e))
                        e = 0; /* no trouble: the log goes on */
        } else if (what == 3 && !x->prepared) {
                e = change_store(x);
        } else {
                e = rig_any(r, rig_random(r, 3) ? 3000 : 14000);
                if (e == 0)
                        e = rig_write_out(r);
        }
        x->durable = MAX_OF(x->durable, r->durable);
        x->written = MAX_OF(x->written, r->written);
        return e;
}

/* As the executor does: a rescue, on a full disk until there is room. */
static int rescue(struct lives *x) {
        struct rig *r = &x->r;
        errint_t e = -EIO;
        if (x->prepared)
                (void)run_prepared(x); /* whatever comes of it, the rescue is next */
        for (int i = 0; i < 4 && e < 0 && !(r->store->ops->fail)(r->store); i++) {
                e = rig_checkpoint(r, CHECKPOINT_RESCUE);
                if (disk_is_full(e))
                        simdisk_fail(x->disk, NULL);
        }
        if (e == 0 && r->store->ops->wants_checkpoint(r->store))
                return complain(x, "rescued, and in trouble still");
        if (e < 0 && !(r->store->ops->fail)(r->store))
                return complain(x, "neither rescued nor failed");
        if (e < 0)
                end_life(x);
        else
                x->written = x->durable = r->state.pos.seq;
        return 0;
}

static uint64_t extents_in_use(const struct lives *x) {
        const struct content *c = STORE_OF(x->r.store)->content;
        return content_live_bytes(c) + content_dead_bytes(c);
}

static int nothing_leaks(struct lives *x) {
        struct rig *r = &x->r;
        simdisk_fail(x->disk, NULL);
        if (x->prepared)
                (void)run_prepared(x); /* what it left open comes home now */
        if (rig_checkpoint(r, CHECKPOINT_RESCUE) < 0 || rig_checkpoint(r, CHECKPOINT_RESCUE) < 0)
                return complain(x, "no checkpoint on a disk that is well");
        uint64_t in_use = extents_in_use(x);
        rig_close(r);
        simdisk_kill(x->disk);
        if (rig_open(r) < 0 || r->loaded.read_only || rig_verify(r, r->digests->len - 1, r->digests->len - 1) < 0)
                return complain(x, "the last start");
        return extents_in_use(x) == in_use ? 0 : complain(x, "extents are lost");
}

static int live(uint64_t seed) {
        struct lives x = {.seed = seed, .boot_id = "0"};
        int bad = 0;
        x.disk = simdisk_new(&(struct simdisk_config){.capacity = RIG_SMALL_DISK, .seed = seed, .sector = seed % 3 ? 512 : 4096});
        rig_init(&x.r, &(struct store_config){.path = "d/db",
                                              .log_size = RIG_LOG_SIZE(seed),
                                              .feature_level = RIG_FEATURE_LEVEL(seed),
                                              .boot_id = x.boot_id,
                                              .disk = simdisk_disk(x.disk)});
        x.r.random = seed;
        for (uint64_t i = 60 + rig_random(&x.r, 200); i > 0 && !bad; i--) {
                if (!x.r.store) {
                        bad = begin_life(&x);
                        continue;
                }
                if (rig_random(&x.r, 12) == 0)
                        draw_fault(&x);
                else if (rig_random(&x.r, 12) == 0)
                        simdisk_fail(x.disk, NULL);
                if (rig_random(&x.r, 60) == 0)
                        end_life(&x);
                else if (step(&x) < 0)
                        bad = rescue(&x);
        }
        if (!bad && x.r.store)
                bad = nothing_leaks(&x);
        rig_done(&x.r);
        simdisk_free(x.disk);
        return bad;
}

static const uint64_t failed_once[] = {
        6899,  /* a content file shorter than its header's unit */
        13988, /* a half made database that came back without its journal */
        15852, /* a content file that ends within a unit */
        16592, /* likewise */
};

/* store_lives short|full|soak [SEED] */
int main(int argc, char **argv) {
        const char *tier = argc > 1 ? argv[1] : "short";
        uint64_t seeds = strcmp(tier, "soak") == 0 ? 20000 : strcmp(tier, "full") == 0 ? 2000 : 300;
        uint64_t first = argc > 2 ? strtoull(argv[2], NULL, 10) : 1, n = argc > 2 ? 1 : seeds;
        log_set_level(LOG_LEVEL_ERROR);
        (void)mallopt(M_MMAP_THRESHOLD, 64 << 20); /* disks come and go by the thousand: their memory stays */
        (void)mallopt(M_TRIM_THRESHOLD, 512 << 20);
        for (size_t i = 0; argc <= 2 && i < ARRAY_LEN(failed_once); i++)
                if (live(failed_once[i]) < 0)
                        return EXIT_FAILURE;
        for (uint64_t seed = first; seed < first + n; seed++)
                if (live(seed) < 0) {
                        fprintf(stderr, "again: store_lives full %" PRIu64 "\n", seed);
                        return EXIT_FAILURE;
                }
        printf("%" PRIu64 " databases\n", n);
        return EXIT_SUCCESS;
}
