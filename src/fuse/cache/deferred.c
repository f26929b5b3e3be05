/* deferred.c: see deferred.h. */
#include "deferred.h"

#include "replay.h"

#include <glib.h>
#include <signal.h>
#include <sys/stat.h>
#include <unistd.h>

/* What a transaction has done to an inode or a name. */
enum {
        MARK_INODE = 1 << 0,
        MARK_LISTING = 1 << 1,
        MARK_NAME = 1 << 2,
        MARK_REMOVED = 1 << 3,
        MARK_LOCKABLE = 1 << 4, /* a directory whose permissions are also checked under its lock */
};

struct kept_reply {
        struct edge_req *q;
        bool holds_lock;
        errint_t error;
        size_t len;
        char data[] COUNTED_BY(len);
};
struct transaction {
        uint64_t seq;
        bool invalidated, logged;
        bool visible; /* it and all earlier ones are invalidated */
        /* Marks by inode number, and by the hash of a name. A collision only defers a reply. */
        GHashTable *inodes, *names;
        GQueue replies;
};
struct deferred {
        struct fuse_edge *edge;
        _Atomic unsigned n_transactions, n_lock_holders; /* read without the lock */
        pthread_mutex_t lock;                            /* guards all that follows */
        GQueue transactions;                             /* the oldest first */
        bool stopped;
};

struct deferred *deferred_new(struct fuse_edge *e) {
        struct deferred *d = NEW(struct deferred);

        d->edge = e;
        (void)pthread_mutex_init(&d->lock, NULL);
        return d;
}

void deferred_free(struct deferred *d) {
        PRE(d->n_transactions == 0);
        (void)pthread_mutex_destroy(&d->lock);
        free(d);
}

/* --- one transaction --- */

static uint64_t hash_of(struct dentry_name name) {
        return hash128_chain((struct hash128){0, name.dir}, name.text, name.len).lo;
}

static unsigned marks_of(GHashTable *table, uint64_t key) {
        return GPOINTER_TO_UINT(g_hash_table_lookup(table, GSIZE_TO_POINTER(key)));
}

static void mark(GHashTable *table, uint64_t key, unsigned marks) {
        (void)g_hash_table_insert(table, GSIZE_TO_POINTER(key),
                                  GUINT_TO_POINTER(marks_of(table, key) | marks));
}

static void mark_entry(struct transaction *t, const struct change_step *step,
                       const struct change *c) {
        const uint64_t name = hash_of((struct dentry_name){c->parent, c->name, c->name_len});

        mark(t->names, name, MARK_NAME);
        if (step->kind == STEP_REMOVE)
                mark(t->names, name, MARK_REMOVED);
        if ((step->mode & S_IFMT) != (step->old.mode & S_IFMT))
                mark(t->inodes, c->parent, MARK_LISTING);
}

/* Every path walk asks for the attributes of an existing directory, and so does every writer that
 * has its lock. Those replies wait only if the directory has new permissions. */
static void mark_step(struct transaction *t, const struct change_step *step,
                      const struct change *items) {
        const bool old_directory = step->kind == STEP_UPDATE && S_ISDIR(step->mode);

        if (step->ino != 0 && !old_directory)
                mark(t->inodes, step->ino, MARK_INODE);
        for (const struct change *c = items; c < items + step->n; c++) {
                if (c->kind == CHANGE_ENTRY_ADD || c->kind == CHANGE_ENTRY_DEL)
                        mark_entry(t, step, c);
                else if (old_directory && c->rights)
                        mark(t->inodes, step->ino, MARK_INODE | MARK_LOCKABLE);
        }
}

static struct transaction *transaction_new(const struct change_set *changes, uint64_t seq) {
        struct transaction *t = NEW(struct transaction);

        t->seq = seq;
        t->inodes = g_hash_table_new(NULL, NULL);
        t->names = g_hash_table_new(NULL, NULL);
        for (size_t i = 0; i < changes->n_steps; i++)
                mark_step(t, &changes->steps[i], changes->items + changes->steps[i].first);
        return t;
}

static void transaction_free(struct transaction *t) {
        g_hash_table_unref(t->inodes);
        g_hash_table_unref(t->names);
        free(t);
}

static bool transaction_hides(const struct transaction *t, struct shown what) {
        if (t->visible)
                return false;
        switch (what.kind) {
        case SHOWN_NOTHING:
                break;
        case SHOWN_INODE:
                return marks_of(t->inodes, what.ino) & MARK_INODE;
        case SHOWN_LISTING:
                return marks_of(t->inodes, what.ino) & MARK_LISTING;
        case SHOWN_ABSENCE:
                return marks_of(t->names, hash_of(dentry_name(what.ino, what.name))) & MARK_REMOVED;
        case SHOWN_VERSION:
                return true;
        }
        return false;
}

static bool may_hold_lock(const struct transaction *t, struct shown what) {
        if (what.kind == SHOWN_INODE)
                return marks_of(t->inodes, what.ino) & MARK_LOCKABLE;
        return what.kind == SHOWN_LISTING || what.kind == SHOWN_ABSENCE;
}

/* --- the life of a transaction --- */

static void send_reply(struct kept_reply *r) {
        struct fs_reply *reply = &r->q->reply;

        if (r->error < 0)
                reply->ops->err(reply, r->error);
        else
                reply->ops->data(reply, &(struct iovec){r->data, r->len}, 1);
        free(r);
}

/* The lock is held. Moves the replies that are due to `due`. */
static void advance(struct deferred *d, GQueue *due) {
        for (GList *l = d->transactions.head, *next; l; l = next) {
                struct transaction *t = l->data;
                next = l->next;
                if (!t->invalidated && !d->stopped)
                        break;
                t->visible = true;
                for (struct kept_reply *r; (r = g_queue_pop_head(&t->replies));) {
                        d->n_lock_holders -= r->holds_lock;
                        g_queue_push_tail(due, r);
                }
                if (t->logged || d->stopped) {
                        g_queue_delete_link(&d->transactions, l);
                        transaction_free(t);
                }
        }
        d->n_transactions = d->transactions.length;
}

static void advance_and_unlock(struct deferred *d) {
        GQueue due = G_QUEUE_INIT;

        advance(d, &due);
        (void)pthread_mutex_unlock(&d->lock);
        while (due.head)
                send_reply(g_queue_pop_head(&due));
}

void deferred_stop(struct deferred *d) {
        (void)pthread_mutex_lock(&d->lock);
        d->stopped = true;
        advance_and_unlock(d);
}

bool deferred_applies_to(const struct change_set *changes) {
        return changes->n_steps > 1 && changes->n > 0;
}

void deferred_applied(struct deferred *d, const struct change_set *changes, uint64_t seq) {
        if (!deferred_applies_to(changes))
                return;
        struct transaction *t = transaction_new(changes, seq);
        (void)pthread_mutex_lock(&d->lock);
        g_queue_push_tail(&d->transactions, t);
        advance_and_unlock(d);
}

/* After a state takeover, two transactions can have the same number. They pass in order. */
void deferred_invalidated(struct deferred *d, uint64_t seq) {
        (void)pthread_mutex_lock(&d->lock);
        for (const GList *l = d->transactions.head; l; l = l->next) {
                struct transaction *t = l->data;
                if (t->seq == seq && !t->invalidated) {
                        t->invalidated = true;
                        break;
                }
        }
        advance_and_unlock(d);
}

void deferred_logged(struct deferred *d, uint64_t seq) {
        (void)pthread_mutex_lock(&d->lock);
        for (const GList *l = d->transactions.head; l; l = l->next) {
                struct transaction *t = l->data;
                t->logged |= t->seq == seq;
        }
        advance_and_unlock(d);
}

/* --- replies --- */

/* The lock is held. The last transaction that hides it; NULL: none. */
static struct transaction *find_hider(const struct deferred *d, struct shown what) {
        for (const GList *l = d->transactions.tail; l; l = l->prev)
                if (transaction_hides(l->data, what))
                        return l->data;
        return NULL;
}

bool deferred_hides(struct deferred *d, struct shown what) {
        if (d->n_transactions == 0)
                return false;
        (void)pthread_mutex_lock(&d->lock);
        const bool hidden = find_hider(d, what) != NULL;
        (void)pthread_mutex_unlock(&d->lock);
        return hidden;
}

bool deferred_is_unlogged(struct deferred *d, struct dentry_name name) {
        if (d->n_transactions == 0)
                return false;
        (void)pthread_mutex_lock(&d->lock);
        /* Each is logged before the next is applied. */
        const struct transaction *t = g_queue_peek_tail(&d->transactions);
        const bool unlogged = t && !t->logged && marks_of(t->names, hash_of(name)) != 0;
        (void)pthread_mutex_unlock(&d->lock);
        return unlogged;
}

static bool is_exempt(const struct deferred *d, int32_t pid) {
        return pid > 0 && (tgkill(getpid(), pid, 0) == 0 || replay_is_caller(d->edge, pid));
}

bool deferred_is_needed(struct deferred *d, int32_t pid, struct shown what) {
        return deferred_hides(d, what) && !is_exempt(d, pid);
}

void deferred_keep(struct deferred *d, struct edge_req *q, struct shown what, errint_t error,
                   const void *data, size_t len) {
        struct kept_reply *r = xmalloc(sizeof(*r) + len);

        *r = (struct kept_reply){.q = q, .error = error, .len = len};
        if (len > 0)
                memcpy(r->data, data, len);
        (void)pthread_mutex_lock(&d->lock);
        struct transaction *t = find_hider(d, what);
        if (t) {
                r->holds_lock = may_hold_lock(t, what);
                d->n_lock_holders += r->holds_lock;
                g_queue_push_tail(&t->replies, steal_pointer(&r));
        }
        (void)pthread_mutex_unlock(&d->lock);
        if (r)
                send_reply(r);
}

void deferred_reply(struct deferred *d, fuse_req_t req, struct shown what, errint_t error,
                    const void *data, size_t len) {
        struct edge_req *q = edge_req_begin(req);

        deferred_keep(d, q, what, error, data, len);
        edge_req_end(q);
}

bool deferred_holds_lock(struct deferred *d) {
        return d->n_lock_holders > 0;
}
