/* retries.c: see retries.h. */
#include "retries.h"

#include <pthread.h>
#include <stdatomic.h>

#define RETRIES_MAX  64u
#define OPENED_SLOTS 61u

struct walk_retry {
        int32_t pid; /* 0: none */
        uint64_t dir, restarted_ns;
        uint64_t walks_ns;  /* since when it is on its way to a lookup in `dir`; 0: it is not */
        uint64_t looked_ns; /* of its first lookup there; 0: none yet */
        bool was_held;
};
struct opened { /* the last directory that a thread has opened */
        int32_t pid;
        uint64_t dir, fh;
};
struct retries {
        _Atomic uint64_t until_ns; /* no retry is of interest after this; read without the lock */
        pthread_mutex_t lock;      /* guards all that follows */
        struct walk_retry all[RETRIES_MAX];
        unsigned next;
        struct opened opened[OPENED_SLOTS]; /* by thread */
};

struct retries *retries_new(void) {
        struct retries *r = NEW(struct retries);
        (void)pthread_mutex_init(&r->lock, NULL);
        return r;
}

void retries_free(struct retries *r) {
        if (!r)
                return;
        (void)pthread_mutex_destroy(&r->lock);
        free(r);
}

static struct walk_retry *find(struct retries *r, int32_t pid, uint64_t now_ns) {
        for (struct walk_retry *t = r->all; t < r->all + RETRIES_MAX && pid != 0; t++)
                if (t->pid == pid && now_ns < t->restarted_ns + RETRY_NS)
                        return t;
        return NULL;
}

/* The first check of a second try is that of its path walk, without the lock. */
enum retry_risk retries_held(struct retries *r, uint64_t dir, int32_t pid, uint64_t now_ns) {
        enum retry_risk risk = RETRY_SAFE;
        (void)pthread_mutex_lock(&r->lock);
        struct walk_retry *t = find(r, pid, now_ns);
        if (t) {
                risk = t->was_held || t->looked_ns != 0 ? RETRY_SECOND : RETRY_NOT_HOLDER;
                t->was_held = true;
        }
        for (t = r->all; t < r->all + RETRIES_MAX; t++) /* also one that has expired meanwhile */
                if (t->pid == pid)
                        t->walks_ns = 0;
        const struct opened *o = &r->opened[(uint32_t)pid % OPENED_SLOTS];
        if (pid != 0 && o->pid == pid && o->dir == dir)
                risk = RETRY_NOT_HOLDER;
        (void)pthread_mutex_unlock(&r->lock);
        return risk;
}

void retries_released(struct retries *r, int32_t pid, uint64_t held_ns, uint64_t now_ns) {
        (void)pthread_mutex_lock(&r->lock);
        struct walk_retry *t = find(r, pid, held_ns);
        if (t) {
                t->walks_ns = now_ns;
                r->until_ns = now_ns + RETRY_NS;
        }
        (void)pthread_mutex_unlock(&r->lock);
}

void retries_restarted(struct retries *r, uint64_t dir, int32_t pid, uint64_t now_ns) {
        if (pid == 0)
                return;
        (void)pthread_mutex_lock(&r->lock);
        struct walk_retry *t = find(r, pid, now_ns);
        if (!t)
                t = &r->all[r->next++ % RETRIES_MAX];
        *t = (struct walk_retry){
                .pid = pid, .dir = dir, .restarted_ns = now_ns, .walks_ns = now_ns};
        r->until_ns = now_ns + RETRY_NS;
        (void)pthread_mutex_unlock(&r->lock);
}

void retries_looked_up(struct retries *r, uint64_t dir, int32_t pid, uint64_t now_ns) {
        if (now_ns >= r->until_ns)
                return;
        (void)pthread_mutex_lock(&r->lock);
        for (struct walk_retry *t = r->all; t < r->all + RETRIES_MAX; t++) {
                if (t->pid != pid || t->dir != dir)
                        continue;
                t->walks_ns = 0;
                if (t->looked_ns == 0)
                        t->looked_ns = now_ns;
        }
        (void)pthread_mutex_unlock(&r->lock);
}

void retries_changes(struct retries *r, int32_t pid, uint64_t now_ns) {
        if (now_ns >= r->until_ns)
                return;
        (void)pthread_mutex_lock(&r->lock);
        struct walk_retry *t = find(r, pid, now_ns);
        if (t)
                t->pid = 0;
        (void)pthread_mutex_unlock(&r->lock);
}

void retries_opendir(struct retries *r, uint64_t dir, int32_t pid, uint64_t fh) {
        (void)pthread_mutex_lock(&r->lock);
        r->opened[(uint32_t)pid % OPENED_SLOTS] = (struct opened){.pid = pid, .dir = dir, .fh = fh};
        (void)pthread_mutex_unlock(&r->lock);
}

void retries_releasedir(struct retries *r, uint64_t fh) {
        (void)pthread_mutex_lock(&r->lock);
        for (struct opened *o = r->opened; o < r->opened + OPENED_SLOTS; o++)
                if (o->fh == fh)
                        o->pid = 0;
        (void)pthread_mutex_unlock(&r->lock);
}

static bool is_walking(const struct walk_retry *t, uint64_t now_ns) {
        return t->walks_ns != 0 && now_ns < t->walks_ns + RETRY_WALK_NS;
}

/* Before its lookup it is either walking or held in a pause. */
static bool is_running(const struct walk_retry *t, uint64_t now_ns) {
        if (t->looked_ns != 0)
                return now_ns < t->looked_ns + RETRY_FINISH_NS;
        return now_ns < t->restarted_ns + RETRY_NS && (t->walks_ns == 0 || is_walking(t, now_ns));
}

static bool any(struct retries *r, uint64_t dir, uint64_t now_ns,
                bool (*is)(const struct walk_retry *t, uint64_t now_ns)) {
        bool found = false;
        (void)pthread_mutex_lock(&r->lock);
        for (const struct walk_retry *t = r->all; t < r->all + RETRIES_MAX && !found; t++)
                found = t->pid != 0 && t->dir == dir && is(t, now_ns);
        (void)pthread_mutex_unlock(&r->lock);
        return found;
}

bool retries_walking(struct retries *r, uint64_t dir, uint64_t now_ns) {
        return any(r, dir, now_ns, is_walking);
}

bool retries_running(struct retries *r, uint64_t dir, uint64_t now_ns) {
        return any(r, dir, now_ns, is_running);
}
