/* pause.c: see pause.h. */
#include "pause.h"

#include "base/env.h"

#include <glib.h>

/* The second try of a thread without a number cannot be recognized: restart those rarely. */
#define ANONYMOUS_NS UINT64_C(3000000000)

struct pause_request {
        struct edge_req *q;
        int32_t pid;
        uint64_t after; /* released when so many pauses have ended */
        uint64_t since_ns;
        bool suspect;
        enum retry_risk risk;
        errint_t error;
};
struct paused {
        uint64_t dir, begun, ended;
        uint64_t restarted_ns; /* when one of its requests was last restarted */
        GQueue held;
};
struct pauses {
        struct fuse_edge *edge;
        struct retries *retries;
        _Atomic unsigned n;   /* of dirs; read without the lock */
        pthread_mutex_t lock; /* guards all that follows */
        GHashTable *dirs;
        bool stopped;
        uint64_t anonymous_ns; /* when threads without a number were last restarted */
};

struct pauses *pauses_new(struct fuse_edge *e) {
        struct pauses *p = NEW(struct pauses);
        p->edge = e;
        p->retries = e->retries;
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

static void answer_all(const struct pauses *p, GQueue *ready) {
        for (struct pause_request *h; (h = g_queue_pop_head(ready)); free(h)) {
                struct fs_reply *reply = &h->q->reply;
                if (h->error < 0)
                        reply->ops->err(reply, h->error);
                else
                        edge_end_paused_getattr(p->edge, h->q, h->pid);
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
        answer_all(p, &ready);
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

void pause_end(struct pauses *p, uint64_t dir) {
        GQueue ready = G_QUEUE_INIT;
        (void)pthread_mutex_lock(&p->lock);
        struct paused *d = g_hash_table_lookup(p->dirs, &dir);
        PRE(d);
        d->ended++;
        while (d->held.head && ((struct pause_request *)d->held.head->data)->after <= d->ended) {
                struct pause_request *h = g_queue_pop_head(&d->held);
                retries_released(p->retries, h->pid, h->since_ns, env_monotonic_ns(env_system()));
                g_queue_push_tail(&ready, h);
        }
        if (d->ended == d->begun) {
                (void)g_hash_table_remove(p->dirs, &dir);
                p->n--;
        }
        (void)pthread_mutex_unlock(&p->lock);
        answer_all(p, &ready);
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
                struct pause_request *h = NEW(struct pause_request);
                *h = (struct pause_request){.q = q, .pid = pid, .after = d->begun, .since_ns = now};
                h->suspect = !locked;
                h->risk = retries_held(p->retries, q->ino, pid, now);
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
                found = ((const struct pause_request *)l->data)->pid == pid;
        (void)pthread_mutex_unlock(&p->lock);
        return found;
}

static bool is_last_try(const struct pause_request *h) {
        return h->pid == 0 || h->risk != RETRY_SAFE;
}

struct pause_suspects pause_suspects(struct pauses *p, uint64_t dir) {
        struct pause_suspects found = {0};
        (void)pthread_mutex_lock(&p->lock);
        const struct paused *d = g_hash_table_lookup(p->dirs, &dir);
        for (const GList *l = d ? d->held.tail : NULL; l; l = l->prev) {
                const struct pause_request *h = l->data;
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
                struct pause_request *h = l->data;
                h->suspect = h->suspect && h->since_ns >= ns;
        }
        (void)pthread_mutex_unlock(&p->lock);
}

static bool is_chosen(const struct pause_request *h, enum pause_selection selection) {
        return selection == PAUSE_ALL ||
               (h->suspect && (!is_last_try(h) || selection == PAUSE_SUSPECTS));
}

/* The least risk among the chosen requests. */
static enum retry_risk least_risk(const struct paused *d, enum pause_selection selection) {
        enum retry_risk least = RETRY_NOT_HOLDER;
        for (const GList *l = d->held.head; l; l = l->next) {
                const struct pause_request *h = l->data;
                if (is_chosen(h, selection) && h->pid != 0)
                        least = MIN_OF(least, h->risk);
        }
        return least;
}

/* A call that the restart may fail is chosen late, and only if no other can be the one that holds
 * the lock. It is never let through: it may be a new path walk, which would use the stale name. */
static void take(struct pauses *p, struct paused *d, uint64_t before_ns,
                 enum pause_selection selection, GQueue *ready) {
        static const uint64_t min_wait_ns[] = {[RETRY_SECOND] = UINT64_C(100000000),
                                               [RETRY_NOT_HOLDER] = UINT64_C(500000000)};
        uint64_t now = env_monotonic_ns(env_system()), restarted_ns = d->restarted_ns;
        bool anonymous_due = now - p->anonymous_ns >= ANONYMOUS_NS;
        enum retry_risk least = least_risk(d, selection);
        for (GList *l = d->held.head, *next; l; l = next) {
                struct pause_request *h = l->data;
                next = l->next;
                uint64_t waited_ns = now - MAX_OF(h->since_ns, restarted_ns);
                bool due = h->pid == 0 ? anonymous_due
                                       : h->risk == least && waited_ns >= min_wait_ns[least];
                if (h->since_ns > before_ns || !is_chosen(h, selection) || !due)
                        continue;
                h->error = -ESTALE;
                d->restarted_ns = now;
                if (h->pid == 0)
                        p->anonymous_ns = now;
                retries_restarted(p->retries, d->dir, h->pid, now);
                g_queue_unlink(&d->held, l);
                g_queue_push_tail_link(ready, l);
        }
}

void pause_restart(struct pauses *p, uint64_t dir, uint64_t before_ns,
                   enum pause_selection selection) {
        GQueue ready = G_QUEUE_INIT;
        (void)pthread_mutex_lock(&p->lock);
        struct paused *d = g_hash_table_lookup(p->dirs, &dir);
        if (d)
                take(p, d, before_ns, selection, &ready);
        (void)pthread_mutex_unlock(&p->lock);
        answer_all(p, &ready);
}
