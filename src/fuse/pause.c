/* pause.c: see pause.h. */
#include "pause.h"

#include "base/env.h"

#include <glib.h>

#define RESTARTED_MAX 64u
#define RESTARTED_NS  UINT64_C(1000000000) /* how long a thread is taken to be in its second try */
#define WALK_NS       UINT64_C(200000000)  /* how long a second try is taken to need for a lookup */
#define REST_NS       UINT64_C(20000000)   /* and for the rest of its call */
#define OPENED_SLOTS  61u
/* The second try of a thread without a number cannot be recognized: restart those rarely. */
#define ANONYMOUS_NS UINT64_C(3000000000)

/* Whether a restart may make a call fail. */
enum risk {
        RISK_NONE,
        RISK_SECOND_TRY,
        RISK_NEEDLESS, /* it may, and the thread is unlikely to hold the lock */
};
struct held {
        struct edge_req *q;
        int32_t pid;
        uint64_t after; /* released when so many pauses have ended */
        uint64_t since_ns;
        bool suspect;
        enum risk risk;
        errint_t error;
};
struct paused {
        uint64_t dir, begun, ended;
        uint64_t restarted_ns; /* when one of its requests was last restarted */
        GQueue held;
};
struct restarted {
        int32_t pid;
        uint64_t at_ns;
        bool returned; /* its second try has reached the pause */
        uint64_t dir;
        uint64_t walks_ns;  /* since when it may be on its way to a lookup in `dir`; 0: it is not */
        uint64_t looked_ns; /* of its first lookup there; 0: none yet */
};
struct opened { /* the last directory that a thread has opened */
        int32_t pid;
        uint64_t dir, fh;
};
struct pauses {
        _Atomic unsigned n;            /* of dirs; read without the lock */
        _Atomic uint64_t restarted_ns; /* when `restarted` was last added to; likewise */
        pthread_mutex_t lock;          /* guards all that follows */
        GHashTable *dirs;
        bool stopped;
        struct restarted restarted[RESTARTED_MAX];
        unsigned next_restarted;
        struct opened opened[OPENED_SLOTS]; /* by thread */
        uint64_t anonymous_ns;              /* when threads without a number were last restarted */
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
                struct restarted *r = restarted_of(p, h->pid, h->since_ns);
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
                h->suspect = !locked;
                const struct opened *o = &p->opened[(uint32_t)pid % OPENED_SLOTS];
                h->risk = r ? RISK_SECOND_TRY : RISK_NONE;
                if ((pid != 0 && o->pid == pid && o->dir == q->ino) ||
                    (r && !r->returned && r->looked_ns == 0))
                        h->risk = RISK_NEEDLESS;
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

void pause_opendir(struct pauses *p, uint64_t dir, int32_t pid, uint64_t fh) {
        (void)pthread_mutex_lock(&p->lock);
        p->opened[(uint32_t)pid % OPENED_SLOTS] = (struct opened){.pid = pid, .dir = dir, .fh = fh};
        (void)pthread_mutex_unlock(&p->lock);
}

void pause_releasedir(struct pauses *p, uint64_t fh) {
        (void)pthread_mutex_lock(&p->lock);
        for (unsigned i = 0; i < OPENED_SLOTS; i++)
                if (p->opened[i].fh == fh)
                        p->opened[i].pid = 0;
        (void)pthread_mutex_unlock(&p->lock);
}

void pause_looked_up(struct pauses *p, uint64_t dir, int32_t pid, uint64_t now_ns) {
        if (now_ns >= p->restarted_ns + RESTARTED_NS)
                return;
        (void)pthread_mutex_lock(&p->lock);
        for (struct restarted *r = p->restarted; r < p->restarted + RESTARTED_MAX; r++) {
                if (r->pid != pid || r->dir != dir)
                        continue;
                r->walks_ns = 0;
                r->looked_ns = r->looked_ns != 0 ? r->looked_ns : env_monotonic_ns(env_system());
        }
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

bool pause_retry_runs(struct pauses *p, uint64_t dir) {
        bool runs = false;
        (void)pthread_mutex_lock(&p->lock);
        uint64_t now = env_monotonic_ns(env_system());
        for (unsigned i = 0; i < RESTARTED_MAX && !runs; i++) {
                const struct restarted *r = &p->restarted[i];
                runs = r->pid != 0 && r->dir == dir && now - r->at_ns < WALK_NS &&
                       (r->looked_ns == 0 || now - r->looked_ns < REST_NS);
        }
        (void)pthread_mutex_unlock(&p->lock);
        return runs;
}

static bool is_last_try(const struct held *h) {
        return h->pid == 0 || h->risk != RISK_NONE;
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

/* The least risk among the chosen requests. */
static enum risk least_risk(const struct paused *d, enum pause_whom whom) {
        enum risk least = RISK_NEEDLESS;
        for (const GList *l = d->held.head; l; l = l->next) {
                const struct held *h = l->data;
                if (is_chosen(h, whom) && h->pid != 0)
                        least = MIN_OF(least, h->risk);
        }
        return least;
}

static void note_restart(struct pauses *p, struct paused *d, int32_t pid, uint64_t now) {
        d->restarted_ns = now;
        if (pid == 0) {
                p->anonymous_ns = now;
                return;
        }
        struct restarted *r = restarted_of(p, pid, now);
        *(r ? r : &p->restarted[p->next_restarted++ % RESTARTED_MAX]) =
                (struct restarted){.pid = pid, .at_ns = now, .dir = d->dir, .walks_ns = now};
        p->restarted_ns = now;
}

/* A call that the restart may fail is chosen late, and only if no other can be the one that holds
 * the lock. It is never let through: it may be a new path walk, which would use the stale name. */
static void take(struct pauses *p, struct paused *d, uint64_t before_ns, enum pause_whom whom,
                 GQueue *ready) {
        static const uint64_t patience_ns[] = {
                [RISK_SECOND_TRY] = UINT64_C(100000000), [RISK_NEEDLESS] = UINT64_C(500000000)};
        uint64_t now = env_monotonic_ns(env_system()), restarted_ns = d->restarted_ns;
        bool anonymous_due = now - p->anonymous_ns >= ANONYMOUS_NS;
        enum risk least = least_risk(d, whom);
        for (GList *l = d->held.head, *next; l; l = next) {
                struct held *h = l->data;
                next = l->next;
                uint64_t waited_ns = now - MAX_OF(h->since_ns, restarted_ns);
                bool due = h->pid == 0 ? anonymous_due
                                       : h->risk == least && waited_ns >= patience_ns[least];
                if (h->since_ns > before_ns || !is_chosen(h, whom) || !due)
                        continue;
                h->error = -ESTALE;
                note_restart(p, d, h->pid, now);
                g_queue_unlink(&d->held, l);
                g_queue_push_tail_link(ready, l);
        }
}

void pause_restart(struct pauses *p, uint64_t dir, uint64_t before_ns, enum pause_whom whom) {
        GQueue ready = G_QUEUE_INIT;
        (void)pthread_mutex_lock(&p->lock);
        struct paused *d = g_hash_table_lookup(p->dirs, &dir);
        if (d)
                take(p, d, before_ns, whom, &ready);
        (void)pthread_mutex_unlock(&p->lock);
        answer_all(&ready);
}
