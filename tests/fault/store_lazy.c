/* store_lazy.c SEEDS: the store with records that wait in the run directory. */
#include "simdisk.h"
#include "store_rig.h"

#include "base/log.h"
#include <stdio.h>
#include <sys/stat.h>

#define LAZY "/run/" STORE_LAZY_NAME

struct node {
        struct simdisk *disk;
        struct rig rig;
};

static void begin(struct node *n, uint64_t seed, uint64_t log_size) {
        n->disk = simdisk_new(
                &(struct simdisk_config){.seed = seed, .capacity = RIG_SMALL_DISK + 4 * log_size});
        rig_init(&n->rig, &(struct store_config){.path = "/db/tree.db",
                                                 .run_dir = "/run",
                                                 .level = LEVEL_FILESYSTEM,
                                                 .log_size = log_size,
                                                 .feature_level = RIG_FEATURE_LEVEL(seed),
                                                 .history = true,
                                                 .boot_id = "first",
                                                 .disk = simdisk_disk(n->disk)});
        n->rig.random = seed;
        POST(rig_open(&n->rig) == 0 && rig_create(&n->rig, "status", S_IFREG | 0644) == 0);
        POST(rig_write_out(&n->rig) == 0);
        n->rig.lazy = true;
}

static void end(struct node *n) {
        rig_done(&n->rig);
        simdisk_free(n->disk);
}

/* Text, so that a few of them are written as a batch. */
static void beats(struct node *n, unsigned count) {
        uint8_t data[1000];

        for (unsigned i = 0; i < count; i++) {
                rig_text(&n->rig, data, sizeof(data));
                POST(rig_replace(&n->rig, "status", data, sizeof(data)) == 0);
                POST(rig_write_out(&n->rig) == 0 && n->rig.written == n->rig.state.pos.seq);
        }
}

static uint64_t waiting(const struct node *n) {
        uint64_t size = 0;

        return simdisk_file_size(n->disk, LAZY, &size) == 0 ? size : 0;
}

static void kill_daemon(struct node *n) {
        simdisk_kill(n->disk);
        simdisk_fail(n->disk, NULL);
        rig_close(&n->rig);
}

static void lose_run_dir(struct node *n) {
        (void)n->rig.config.disk->ops->unlink(n->rig.config.disk, LAZY); /* there may be none */
}

static void cut_power(struct node *n, enum simdisk_keep keep, uint64_t seed) {
        kill_daemon(n);
        simdisk_crash(n->disk, &(struct simdisk_crash){SIMDISK_NOW, keep, seed});
        lose_run_dir(n);
}

static bool comes_back(struct node *n, uint64_t least, uint64_t most) {
        POST(rig_open(&n->rig) == 0 && !n->rig.loaded.reason[0]);
        return rig_verify(&n->rig, least, most) == 0;
}

static void copy_lazy(const struct simdisk *from, struct simdisk *to, uint64_t size) {
        CLEANUP(disk_closep) struct disk_file *f = NULL;
        cleanup_free void *data = xmalloc(size);

        POST(simdisk_peek(from, LAZY, 0, data, size) == 0);
        POST(disk_open(simdisk_disk(to), LAZY, DISK_CREATE, &f) == 0);
        POST(f->ops->truncate(f, 0) == 0 && disk_pwrite(f, data, size, 0) == 0);
}

static void what_waits_is_bounded(void) {
        CLEANUP(end) struct node n;

        begin(&n, 1, 4 * MIB);
        const uint64_t before = simdisk_bytes_written(n.disk, "/db/");
        beats(&n, 900);
        POST(simdisk_bytes_written(n.disk, "/db/") == before);
        beats(&n, 200);
        POST(waiting(&n) > 0 && waiting(&n) < 200 * KIB);
        POST(rig_stop(&n.rig) == 0 && waiting(&n) == 0);
}

/* The broken variant keeps the records in memory only. */
static bool survives_a_kill(bool broken) {
        CLEANUP(end) struct node n;

        begin(&n, 1, RIG_SMALL_LOG);
        beats(&n, 6);
        kill_daemon(&n);
        if (broken)
                lose_run_dir(&n);
        n.rig.config.read_only = true;
        return comes_back(&n, 7, 7) && waiting(&n) > 0;
}

/* The n-th call of the start fails, and the daemon dies. */
static bool start_is_interrupted(uint64_t nth) {
        CLEANUP(end) struct node n;

        begin(&n, nth, RIG_SMALL_LOG);
        beats(&n, 6);
        kill_daemon(&n);
        simdisk_fail(n.disk, &(struct simdisk_fault){SIMDISK_CHANGES, NULL, nth, true, -EIO});
        (void)rig_open(&n.rig); /* either outcome is right */
        const bool hit = simdisk_fault_hits(n.disk) > 0;
        kill_daemon(&n);
        POST(comes_back(&n, 7, 7) && !n.rig.loaded.cut && waiting(&n) == 0);
        cut_power(&n, SIMDISK_LOST, 0);
        POST(comes_back(&n, 7, 7));
        return hit;
}

/* The n-th call of a flush fails, and the daemon dies or the power fails. */
static bool batch_is_interrupted(uint64_t nth, bool power_fails) {
        CLEANUP(end) struct node n;

        begin(&n, nth, 4 * MIB);
        POST(rig_barrier(&n.rig) == 0);
        beats(&n, 100);
        const uint64_t before = simdisk_bytes_written(n.disk, "/db/");
        simdisk_fail(n.disk, &(struct simdisk_fault){SIMDISK_CHANGES, NULL, nth, true, -EIO});
        const bool flushed = rig_barrier(&n.rig) == 0, hit = simdisk_fault_hits(n.disk) > 0;
        POST(simdisk_bytes_written(n.disk, "/db/") - before < 50 * KIB);
        if (power_fails)
                cut_power(&n, SIMDISK_TORN, nth);
        else
                kill_daemon(&n);
        POST(comes_back(&n, power_fails && !flushed ? 1 : 101, 101));
        return hit;
}

static void run_dir_fills(uint64_t nth) {
        CLEANUP(end) struct node n;

        begin(&n, nth, RIG_SMALL_LOG);
        simdisk_fail(n.disk, &(struct simdisk_fault){SIMDISK_CHANGES, LAZY, nth, nth % 2, -ENOSPC});
        beats(&n, 8);
        POST(simdisk_fault_hits(n.disk) > 0);
        kill_daemon(&n);
        POST(comes_back(&n, 9, 9) && !n.rig.loaded.cut);
}

static void last_record_is_torn(void) {
        CLEANUP(end) struct node n;

        begin(&n, 1, RIG_SMALL_LOG);
        beats(&n, 3);
        kill_daemon(&n);
        copy_lazy(n.disk, n.disk, waiting(&n) - 100);
        for (int i = 0; i < 2; i++) {
                POST(comes_back(&n, 3, 3) && !n.rig.loaded.cut);
                kill_daemon(&n);
        }
}

static void another_database(void) {
        CLEANUP(end) struct node n;
        CLEANUP(end) struct node other;

        begin(&n, 1, RIG_SMALL_LOG);
        begin(&other, 1, RIG_SMALL_LOG);
        beats(&other, 3);
        kill_daemon(&n);
        copy_lazy(other.disk, n.disk, waiting(&other));
        POST(comes_back(&n, 1, 1));
        beats(&n, 1);
        kill_daemon(&n);
        POST(comes_back(&n, 2, 2));
}

static void an_older_copy(void) {
        CLEANUP(end) struct node n;

        begin(&n, 1, RIG_SMALL_LOG);
        struct simdisk *older =
                simdisk_crashed(n.disk, &(struct simdisk_crash){SIMDISK_NOW, SIMDISK_KEPT, 0});
        beats(&n, 1);
        POST(rig_barrier(&n.rig) == 0);
        beats(&n, 3);
        kill_daemon(&n);
        copy_lazy(n.disk, older, waiting(&n));
        simdisk_free(n.disk);
        n.disk = older;
        n.rig.config.disk = simdisk_disk(older);
        POST(comes_back(&n, 1, 1) && waiting(&n) == 0);
}

/* As a version does that does not know the file. */
static void gone_on_without_them(void) {
        CLEANUP(end) struct node n;

        begin(&n, 1, RIG_SMALL_LOG);
        beats(&n, 8);
        kill_daemon(&n);
        n.rig.config.run_dir = NULL;
        POST(comes_back(&n, 1, 1) && n.rig.store->ops->set_promised(n.rig.store, 2) == 0);
        kill_daemon(&n);
        n.rig.config.run_dir = "/run";
        POST(waiting(&n) > 0 && comes_back(&n, 1, 1) && n.rig.loaded.promised == 2);
}

/* Ends at the first error, or with a checkpoint that is still open. Returns the last operation that
 * was written and is not lazy. */
static uint64_t work(struct rig *r) {
        const struct store_ops *ops = r->store->ops;
        uint64_t other = 0;
        bool open = false;
        errint_t e = 0;

        for (uint64_t left = rig_random(r, 60); e == 0 && left > 0; left--) {
                r->lazy = rig_random(r, 10) > 0;
                if (rig_any(r, 12 * KIB) < 0 || rig_write_out(r) < 0)
                        break;
                other = r->lazy ? other : r->written;
                if (ops->wants_checkpoint(r->store) || rig_random(r, open ? 3 : 25) == 0) {
                        e = open ? ops->checkpoint_run(r->store)
                                 : ops->checkpoint_prepare(r->store, &r->state, CHECKPOINT_NORMAL);
                        open = !open;
                } else if (rig_random(r, 20) == 0) {
                        e = rig_barrier(r);
                }
        }
        return other;
}

static void lives(uint64_t seed) {
        CLEANUP(end) struct node n;
        struct rig *r = &n.rig;

        begin(&n, seed, RIG_LOG_SIZE(seed));
        POST(rig_barrier(r) == 0);
        for (int life = 0; life < 10; life++) {
                const uint64_t began = r->state.pos.seq, fate = rig_random(r, 4);
                const uint64_t nth = 1 + rig_random(r, 80);
                if (fate == 0) /* killed inside a write */
                        simdisk_fail(n.disk,
                                     &(struct simdisk_fault){SIMDISK_WRITE, NULL, nth, true, -EIO});
                const uint64_t other = work(r);
                const uint64_t kept = fate < 2 ? r->written : fate == 2 ? other : r->durable;
                /* An earlier power cut's torn record stays until something is written over it. */
                const bool still_cut = r->loaded.cut && r->state.pos.seq == began;
                kill_daemon(&n);
                if (fate == 2)
                        lose_run_dir(&n);
                if (fate == 3)
                        cut_power(&n, SIMDISK_ANY, seed);
                POST(comes_back(&n, MAX_OF(began, kept), r->state.pos.seq));
                POST(fate != 1 || still_cut || !r->loaded.cut);
        }
}

int main(int argc, char **argv) {
        PRE(argc == 2);
        log_set_level(LOG_LEVEL_ERROR);
        what_waits_is_bounded();
        POST(survives_a_kill(false) && !survives_a_kill(true));
        for (uint64_t nth = 1; start_is_interrupted(nth); nth++)
                ;
        for (uint64_t nth = 1; nth <= 8; nth++)
                run_dir_fills(nth);
        for (uint64_t nth = 1; batch_is_interrupted(nth, false); nth++)
                (void)batch_is_interrupted(nth, true); /* the same call fails */
        last_record_is_torn();
        another_database();
        an_older_copy();
        gone_on_without_them();
        for (uint64_t seed = 1; seed <= strtoull(argv[1], NULL, 10); seed++) {
                (void)fprintf(stderr, "seed %ju\n", (uintmax_t)seed);
                lives(seed);
        }
        return 0;
}
