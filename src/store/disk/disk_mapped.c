/* disk_mapped.c: see disk_mapped.h. */
#include "disk_mapped.h"

#include "base/env.h"
#include "base/hold.h"
#include "base/thread.h"
#include "core/limits.h"
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/uio.h>
#include <unistd.h>

#define PAGE     (4 * KIB)
#define AHEAD    (2 * PAGE)
#define BURST_MS 1000u /* a page fault reads from the disk, which a burst should not wait for */

struct disk_mapped {
        int fd;
        pthread_mutex_t lock; /* guards all below */
        uint8_t *map;         /* the whole file, or NULL */
        size_t size;
        bool dirty, rare;
        uint64_t dirty_since_ms;
        uint64_t ahead_from, ahead_end, ahead_ms; /* which pages were dirtied last, and when */

        bool owes_time; /* a write has left the mtime at owed_mtime */
        struct timespec owed_mtime;
        uint64_t owed_since_ms;
        pthread_cond_t changed; /* of owes_time or ending */
        bool timer_running, ending;
        pthread_t timer;
};

static bool same_time(struct timespec a, struct timespec b) {
        return a.tv_sec == b.tv_sec && a.tv_nsec == b.tv_nsec;
}

/* Sets the mtime, unless a later write has done so. */
static void update_time(struct disk_mapped *m) {
        struct stat st;

        if (m->owes_time && (fstat(m->fd, &st) < 0 || same_time(st.st_mtim, m->owed_mtime)))
                (void)futimens(m->fd, NULL); /* fails only where writes fail too */
        m->owes_time = false;
}

static void owe_time(struct disk_mapped *m, struct timespec mtime, uint64_t now_ms) {
        if (m->owes_time && same_time(mtime, m->owed_mtime))
                return;
        m->owes_time = true;
        m->owed_mtime = mtime;
        m->owed_since_ms = now_ms;
        (void)pthread_cond_signal(&m->changed);
}

/* For the last writes before a pause, which no flush may follow. */
static void *run_timer(void *arg) {
        struct disk_mapped *m = arg;

        HOLD(&m->lock);
        while (!m->ending) {
                const uint64_t due_ms = m->owed_since_ms + DISK_MAPPED_LAG_MS;
                const struct timespec due = env_until(due_ms * 1000000);
                if (!m->owes_time)
                        (void)pthread_cond_wait(&m->changed, &m->lock);
                else if (env_now_ms() < due_ms)
                        (void)pthread_cond_timedwait(&m->changed, &m->lock, &due);
                else
                        update_time(m);
        }
        return NULL;
}

static bool start_timer(struct disk_mapped *m) {
        if (!m->timer_running)
                m->timer_running = thread_start("log-mtime", run_timer, m, &m->timer) == 0;
        return m->timer_running;
}

static void stop_timer(struct disk_mapped *m) {
        (void)pthread_mutex_lock(&m->lock);
        m->ending = true;
        (void)pthread_cond_signal(&m->changed);
        (void)pthread_mutex_unlock(&m->lock);
        if (m->timer_running)
                (void)pthread_join(m->timer, NULL);
}

struct disk_mapped *disk_mapped_new(int fd) {
        if (sysconf(_SC_PAGESIZE) != PAGE)
                return NULL;
        struct disk_mapped *m = NEW(struct disk_mapped);
        m->fd = fd;
        (void)pthread_mutex_init(&m->lock, NULL);
        env_cond_init(&m->changed);
        return m;
}

static void unmap(struct disk_mapped *m) {
        if (m->map)
                (void)munmap(steal_pointer(&m->map), m->size); /* it is mapped */
}

void disk_mapped_free(struct disk_mapped *m) {
        if (!m)
                return;
        stop_timer(m);
        update_time(m);
        unmap(m);
        (void)pthread_cond_destroy(&m->changed);
        (void)pthread_mutex_destroy(&m->lock);
        free(m);
}

static bool map(struct disk_mapped *m, size_t size) {
        void *p = mmap(NULL, size, PROT_READ | PROT_WRITE, MAP_SHARED, m->fd, 0);

        if (p == MAP_FAILED)
                return false;
        m->map = p;
        m->size = size;
        /* Readahead would make large folios, which a store dirties as a whole. */
        if (madvise(p, size, MADV_RANDOM) < 0 || madvise(p, size, MADV_DONTFORK) < 0)
                unmap(m);
        return m->map != NULL;
}

bool disk_mapped_write(struct disk_mapped *m, const void *p, size_t n, uint64_t offset,
                       uint64_t unused_end, uint64_t now_ms) {
        const uint64_t end = offset + n;
        struct stat before, after;

        HOLD(&m->lock);
        if (!m->dirty)
                m->dirty_since_ms = now_ms;
        m->dirty = true;
        m->rare = m->rare || now_ms >= m->dirty_since_ms + DISK_MAPPED_RARE_MS;
        bool prepared = offset >= m->ahead_from && end <= m->ahead_end;
        if (!m->rare || n > AHEAD || (!prepared && now_ms < m->ahead_ms + BURST_MS))
                return false;
        if (!start_timer(m) || fstat(m->fd, &before) < 0 || (uint64_t)before.st_size < unused_end ||
            (!m->map && !map(m, (size_t)before.st_size)) || m->size < unused_end)
                return false;
        const struct iovec to = {m->map + offset, n}, from = {(void *)p, n};
        if (process_vm_readv(getpid(), &to, 1, &from, 1, 0) != (ssize_t)n ||
            fstat(m->fd, &after) < 0)
                return false;
        if (same_time(before.st_mtim, after.st_mtim)) {
                owe_time(m, after.st_mtim, now_ms);
                if (prepared)
                        return true;
        }
        m->ahead_from = offset;
        m->ahead_end = MIN_OF(end + AHEAD, unused_end);
        m->ahead_ms = now_ms;
        (void)madvise(m->map + end, m->ahead_end - end, MADV_POPULATE_WRITE); /* only a hint */
        return true;
}

/* Mapped pages would stay in the cache, where a scrub must not find them. */
void disk_mapped_flushing(struct disk_mapped *m, uint64_t now_ms) {
        HOLD(&m->lock);
        if (m->dirty)
                m->rare = now_ms >= m->dirty_since_ms + DISK_MAPPED_RARE_MS;
        m->dirty = false;
        update_time(m);
        unmap(m);
}
