/* pause.c: see pause.h. */
#include "pause.h"

#include "base/env.h"

#include <glib.h>

#define RESTARTED_MAX 64u
#define RESTARTED_NS  UINT64_C(1000000000) /* how long a thread is taken to be in its second try */
#define WALK_NS       UINT64_C(200000000)  /* how long a second try is taken to need for a lookup */
/* The second try of a thread without a number cannot be recognized: restart those rarely. */
#define ANONYMOUS_NS UINT64_C(3000000000)

struct held {
        struct edge_req *q;
        int32_t pid;
        uint64_t after; /* released when so many pauses have ended */
        uint64_t since_ns;
        bool suspect, second_try;
        errint_t error;
};
struct paused {
        uint64_t dir, begun, ended;
        GQueue held;
};
struct restarted {
        int32_t pid;
        uint64_t at_ns;
        bool returned; /* its second try has reached the pause */
        uint64_t dir;
        uint64_t walks_ns; /* since when it may be on its way to a lookup in `dir`; 0: it is not */
};
struct pauses {
        _Atomic unsigned n;            /* of dirs; read without the lock */
        _Atomic uint64_t restarted_ns; /* when `restarted` was last added to; likewise */
        pthread_mutex_t lock;          /* guards all that follows */
        GHashTable *dirs;
        bool stopped;
        struct restarted restarted[RESTARTED_MAX];
        unsigned next_restarted;
        uint64_t anonymous_ns; /* when threads without a number were last restarted */
};

struct pauses *pauses_new(void) {
        struct pauses *p = NEW(struct pauses);
        (void)pthread_mutex_init(&p->lock, NULL);
        p->dirs = g_hash_table_new_full(g_int64_hash, g_int64_equal, NULL, free);
        return p;
}

void pauses_free(struct pauses *p) {
        if (!p)
                return;
        PRE(p->n == 0);
        g_hash_table_destroy(p->dirs);
        (void)pthread_mutex_destroy(&p->lock);
        free(p);
}

static void answer_all(GQueue *ready) {
        for (struct held *h; (h = g_queue_pop_head(ready)); free(h)) {
                struct fs_reply *reply = &h->q->reply;
                if (h->error < 0)
                        reply->ops->err(reply, h->error);
                else
                        fs_getattr(h->q->fs, &(struct fs_caller){0}, h->q->ino, reply);
        }
}

void pauses_stop(struct pauses *p) {
        GQueue ready = G_QUEUE_INIT;
        GHashTableIter at;
        gpointer value = NULL;
        (void)pthread_mutex_lock(&p->lock);
        p->stopped = true;
        g_hash_table_iter_init(&at, p->dirs);
        while (g_hash_table_iter_next(&at, NULL, &value))
                for (struct paused *d = value; d->held.head;)
                        g_queue_push_tail(&ready, g_queue_pop_head(&d->held));
        (void)pthread_mutex_unlock(&p->lock);
        answer_all(&ready);
}

void pause_begin(struct pauses *p, uint64_t dir) {
        (void)pthread_mutex_lock(&p->lock);
        struct paused *d = g_hash_table_lookup(p->dirs, &dir);
        if (!d) {
                d = NEW(struct paused);
                d->dir = dir;
                (void)g_hash_table_insert(p->dirs, &d->dir, d);
                p->n++;
        }
        d->begun++;
        (void)pthread_mutex_unlock(&p->lock);
}

static struct restarted *restarted_of(struct pauses *p, int32_t pid, uint64_t now_ns) {
        for (unsigned i = 0; i < RESTARTED_MAX && pid != 0; i++)
                if (p->restarted[i].pid == pid && now_ns - p->restarted[i].at_ns < RESTARTED_NS)
                        return &p->restarted[i];
        return NULL;
}

void pause_end(struct pauses *p, uint64_t dir) {
        GQueue ready = G_QUEUE_INIT;
        (void)pthread_mutex_lock(&p->lock);
        struct paused *d = g_hash_table_lookup(p->dirs, &dir);
        PRE(d);
        d->ended++;
        while (d->held.head && ((struct held *)d->held.head->data)->after <= d->ended) {
                struct held *h = g_queue_pop_head(&d->held);
                struct restarted *r = h->second_try ? restarted_of(p, h->pid, h->since_ns) : NULL;
                if (r)
                        r->walks_ns = p->restarted_ns = env_monotonic_ns(env_system());
                g_queue_push_tail(&ready, h);
        }
        if (d->ended == d->begun) {
                (void)g_hash_table_remove(p->dirs, &dir);
                p->n--;
        }
        (void)pthread_mutex_unlock(&p->lock);
        answer_all(&ready);
}

bool pause_active(struct pauses *p, uint64_t dir) {
        if (p->n == 0)
                return false;
        (void)pthread_mutex_lock(&p->lock);
        bool active = g_hash_table_contains(p->dirs, &dir);
        (void)pthread_mutex_unlock(&p->lock);
        return active;
}

bool pause_hold(struct pauses *p, struct edge_req *q, int32_t pid, bool locked) {
        (void)pthread_mutex_lock(&p->lock);
        struct paused *d = p->stopped ? NULL : g_hash_table_lookup(p->dirs, &q->ino);
        if (d) {
                uint64_t now = env_monotonic_ns(env_system());
                struct restarted *r = restarted_of(p, pid, now);
                struct held *h = NEW(struct held);
                *h = (struct held){.q = q, .pid = pid, .after = d->begun, .since_ns = now};
                h->suspect = !locked && (!r || r->returned);
                h->second_try = r != NULL;
                if (r) {
                        r->returned = true;
                        r->walks_ns = 0;
                }
                g_queue_push_tail(&d->held, h);
        }
        (void)pthread_mutex_unlock(&p->lock);
        return d != NULL;
}

bool pause_holds_thread(struct pauses *p, uint64_t dir, int32_t pid) {
        bool found = false;
        (void)pthread_mutex_lock(&p->lock);
        const struct paused *d = g_hash_table_lookup(p->dirs, &dir);
        for (const GList *l = d ? d->held.head : NULL; l && !found; l = l->next)
                found = ((const struct held *)l->data)->pid == pid;
        (void)pthread_mutex_unlock(&p->lock);
        return found;
}

void pause_call_ends(struct pauses *p, int32_t pid, uint64_t now_ns) {
        if (now_ns >= p->restarted_ns + RESTARTED_NS)
                return;
        (void)pthread_mutex_lock(&p->lock);
        struct restarted *r = restarted_of(p, pid, env_monotonic_ns(env_system()));
        if (r)
                r->pid = 0;
        (void)pthread_mutex_unlock(&p->lock);
}

void pause_looked_up(struct pauses *p, uint64_t dir, int32_t pid, uint64_t now_ns) {
        if (now_ns >= p->restarted_ns + RESTARTED_NS)
                return;
        (void)pthread_mutex_lock(&p->lock);
        for (unsigned i = 0; i < RESTARTED_MAX; i++)
                if (p->restarted[i].pid == pid && p->restarted[i].dir == dir)
                        p->restarted[i].walks_ns = 0;
        (void)pthread_mutex_unlock(&p->lock);
}

bool pause_retry_walks(struct pauses *p, uint64_t dir) {
        bool walks = false;
        (void)pthread_mutex_lock(&p->lock);
        uint64_t now = env_monotonic_ns(env_system());
        for (unsigned i = 0; i < RESTARTED_MAX && !walks; i++) {
                const struct restarted *r = &p->restarted[i];
                walks = r->pid != 0 && r->dir == dir && r->walks_ns != 0 &&
                        now - r->walks_ns < WALK_NS;
        }
        (void)pthread_mutex_unlock(&p->lock);
        return walks;
}

static bool is_last_try(const struct held *h) {
        return h->pid == 0 || h->second_try;
}

struct pause_suspects pause_suspects(struct pauses *p, uint64_t dir) {
        struct pause_suspects found = {0};
        (void)pthread_mutex_lock(&p->lock);
        const struct paused *d = g_hash_table_lookup(p->dirs, &dir);
        for (const GList *l = d ? d->held.tail : NULL; l; l = l->prev) {
                const struct held *h = l->data;
                if (h->suspect) {
                        found.since_ns = h->since_ns;
                        found.last_try |= is_last_try(h);
                }
        }
        (void)pthread_mutex_unlock(&p->lock);
        return found;
}

void pause_clear_suspects(struct pauses *p, uint64_t dir, uint64_t ns) {
        (void)pthread_mutex_lock(&p->lock);
        const struct paused *d = g_hash_table_lookup(p->dirs, &dir);
        for (const GList *l = d ? d->held.head : NULL; l; l = l->next) {
                struct held *h = l->data;
                h->suspect = h->suspect && h->since_ns >= ns;
        }
        (void)pthread_mutex_unlock(&p->lock);
}

static bool is_chosen(const struct held *h, enum pause_whom whom) {
        return whom == PAUSE_ALL || (h->suspect && (!is_last_try(h) || whom == PAUSE_SUSPECTS));
}

/* Moves the chosen requests that are in their first try, or their second, to `ready`. */
static void take(struct pauses *p, struct paused *d, uint64_t before_ns, enum pause_whom whom,
                 bool second, GQueue *ready) {
        uint64_t now = env_monotonic_ns(env_system());
        bool anonymous_due = now - p->anonymous_ns >= ANONYMOUS_NS;
        for (GList *l = d->held.head, *next; l; l = next) {
                struct held *h = l->data;
                next = l->next;
                if (h->since_ns > before_ns || !is_chosen(h, whom) || second != h->second_try ||
                    (h->pid == 0 && !anonymous_due))
                        continue;
                h->error = -ESTALE;
                if (h->pid == 0) {
                        p->anonymous_ns = now;
                } else {
                        struct restarted *r = restarted_of(p, h->pid, now);
                        *(r ? r : &p->restarted[p->next_restarted++ % RESTARTED_MAX]) =
                                (struct restarted){.pid = h->pid,
                                                   .at_ns = now,
                                                   .dir = d->dir,
                                                   .walks_ns = now};
                        p->restarted_ns = now;
                }
                g_queue_unlink(&d->held, l);
                g_queue_push_tail_link(ready, l);
        }
}

/* A second try fails, so it is chosen only if no other can be the one that holds the lock. It is
 * never let through: it may be a new call of the thread, which would use the stale name. */
void pause_restart(struct pauses *p, uint64_t dir, uint64_t before_ns, enum pause_whom whom) {
        GQueue ready = G_QUEUE_INIT;
        (void)pthread_mutex_lock(&p->lock);
        struct paused *d = g_hash_table_lookup(p->dirs, &dir);
        if (d)
                take(p, d, before_ns, whom, false, &ready);
        if (d && !ready.head)
                take(p, d, before_ns, whom, true, &ready);
        (void)pthread_mutex_unlock(&p->lock);
        answer_all(&ready);
}
