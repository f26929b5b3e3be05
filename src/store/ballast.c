/* ballast.c: see ballast.h. */
#include "ballast.h"

#include "base/env.h"
#include "base/hold.h"
#include "base/log.h"
#include "core/limits.h"
#include "store/files.h"
#include <glib.h>
#include <stdatomic.h>

#define PAUSE_NS  UINT64_C(100000000)
#define FILL_STEP (1 * MIB)

struct ballast {
        struct disk *disk;
        char *database_path, *path;
        uint64_t size;

        pthread_mutex_t lock; /* serializes changes of the file, and guards what follows */
        _Atomic bool held;    /* may be read without the lock */
        uint64_t retry_ns;    /* end of the pause; 0 unless the last attempt failed */
        _Atomic uint64_t free_at_failure; /* may be read without the lock */
};

struct ballast *ballast_new(struct disk *disk, const char *database_path, uint64_t size) {
        struct ballast *b = NEW(struct ballast);
        b->disk = disk;
        b->database_path = g_strdup(database_path);
        b->path = g_strconcat(database_path, BALLAST_SUFFIX, NULL);
        b->size = size;
        (void)pthread_mutex_init(&b->lock, NULL); /* default attributes: cannot fail */
        return b;
}

void ballast_free(struct ballast *b) {
        if (!b)
                return;
        (void)pthread_mutex_destroy(&b->lock); /* nobody holds it */
        g_free(b->database_path);
        g_free(b->path);
        free(b);
}

bool ballast_is_held(const struct ballast *b) {
        return atomic_load(&b->held);
}

static uint64_t free_bytes(const struct ballast *b) {
        struct disk_info info = {0};
        return b->disk->ops->info(b->disk, b->database_path, &info) == 0 ? info.fs_free : 0;
}

/* Random data, because compression and deduplication reduce anything else to nothing. */
static errint_t fill(struct disk_file *f, uint64_t size) {
        cleanup_free uint32_t *words = xmalloc(FILL_STEP);
        GRand *generator = g_rand_new();
        errint_t r = 0;

        for (uint64_t at = 0; r == 0 && at < size; at += FILL_STEP) {
                for (size_t i = 0; i < FILL_STEP / sizeof(*words); i++)
                        words[i] = g_rand_int(generator);
                r = disk_pwrite(f, words, MIN_OF(FILL_STEP, size - at), at);
        }
        g_rand_free(generator);
        return r < 0 ? r : disk_sync(f, SYNC_FDATASYNC);
}

/* Only the block count is trusted: on ZFS, fallocate(2) succeeds and allocates nothing. */
static errint_t occupy(const struct ballast *b, uint64_t size) {
        CLEANUP(disk_closep) struct disk_file *f = NULL;
        uint64_t allocated = 0;

        errint_t r = disk_open(b->disk, b->path, DISK_CREATE, &f);
        if (r == 0)
                r = f->ops->allocated(f, &allocated);
        if (r < 0 || allocated >= size)
                return r;
        r = f->ops->allocate(f, 0, size);
        if (r == 0 || r == -EOPNOTSUPP)
                r = f->ops->allocated(f, &allocated);
        if (r < 0 || allocated >= size)
                return r;
        return free_bytes(b) < size - allocated ? -ENOSPC : fill(f, size);
}

bool ballast_may_fit(const struct ballast *b, uint64_t fs_free) {
        return fs_free >= MAX_OF(b->size, b->free_at_failure + 1);
}

/* Free space alone cannot end the pause, because a quota may be the limit. */
static bool pauses(const struct ballast *b) {
        return env_monotonic_ns(env_system()) < b->retry_ns && !ballast_may_fit(b, free_bytes(b));
}

static void note_failure(struct ballast *b) {
        (void)b->disk->ops->unlink(b->disk, b->path); /* it may not have been created */
        if (b->retry_ns == 0)
                log_warning(
                        "store: the disk under %s has no space for the reserve (ballast) file (%llu MiB): writes may fail "
                        "with ENOSPC; free some space",
                        b->database_path, (unsigned long long)(b->size / MIB));
        b->retry_ns = env_monotonic_ns(env_system()) + PAUSE_NS;
        b->free_at_failure = free_bytes(b);
}

bool ballast_make(struct ballast *b) {
        if (ballast_is_held(b))
                return true;
        HOLD(&b->lock);
        if (ballast_is_held(b) || pauses(b))
                return ballast_is_held(b);
        /* Other errors do not stop writes: at worst, a checkpoint has to wait for space. */
        errint_t r = occupy(b, b->size);
        if (disk_is_full(r)) {
                note_failure(b);
                return false;
        }
        if (b->retry_ns != 0)
                log_notice("store: disk space is available again under %s", b->database_path);
        b->retry_ns = 0;
        b->free_at_failure = 0;
        atomic_store(&b->held, true);
        return true;
}

bool ballast_give_up(struct ballast *b) {
        HOLD(&b->lock);
        atomic_store(&b->held, false);
        if (b->disk->ops->unlink(b->disk, b->path) < 0)
                return false;
        log_warning(
                "store: the disk under %s is full: releasing the reserve (ballast) file for pending writes",
                b->database_path);
        return true;
}

void ballast_lost(struct ballast *b) {
        HOLD(&b->lock);
        atomic_store(&b->held, false);
}
