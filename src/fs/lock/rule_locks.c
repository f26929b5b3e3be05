/* rule_locks.c: see rule_locks.h. */
#include "rule_locks.h"

#include "base/hold.h"
#include "core/rule.h"
#include "internal.h"
#include "write/flight.h"

struct observation {
        uint64_t ino, renewed, at_ms;
};

struct rule_locks {
        pthread_mutex_t lock; /* protects the rest */
        GHashTable *seen;     /* of struct observation, by ino */
        uint64_t start_seq, start_ms;
        uint64_t lost_below; /* directories with lower numbers existed at the last loss */
        GHashTable *told;    /* those of them whose rmdir has reported it */
};

struct rule_locks *rule_locks_new(void) {
        struct rule_locks *l = NEW(struct rule_locks);

        (void)pthread_mutex_init(&l->lock, NULL);
        l->seen = g_hash_table_new_full(g_int64_hash, g_int64_equal, free, NULL);
        l->told = g_hash_table_new(NULL, NULL);
        return l;
}

void rule_locks_free(struct rule_locks *l) {
        g_hash_table_destroy(l->seen);
        g_hash_table_destroy(l->told);
        (void)pthread_mutex_destroy(&l->lock);
        free(l);
}

static uint64_t now_ms(struct fs *fs) {
        return backend_of(fs)->monotonic_ms(backend_of(fs)->ctx);
}

static void remember(struct rule_locks *l, struct observation what) {
        struct observation *s = NEW(struct observation);

        *s = what;
        (void)g_hash_table_add(l->seen, s);
}

void rule_locks_restart(struct fs *fs, uint64_t seq) {
        struct rule_locks *l = fs->rule_locks;
        uint64_t now = now_ms(fs);

        (void)pthread_mutex_lock(&l->lock);
        g_hash_table_remove_all(l->seen);
        l->start_seq = seq;
        l->start_ms = now;
        (void)pthread_mutex_unlock(&l->lock);
}

void rule_locks_changed(struct fs *fs, const struct change_set *changes, uint64_t seq) {
        struct rule_locks *l = fs->rule_locks;

        for (size_t i = 0; i < changes->n; i++) {
                const struct change *c = &changes->items[i];
                if (!c->renews_lock && !(c->kind == CHANGE_INODE_GONE && c->is_dir))
                        continue;
                uint64_t now = c->renews_lock ? now_ms(fs) : 0;
                (void)pthread_mutex_lock(&l->lock);
                if (c->renews_lock)
                        remember(l, (struct observation){c->ino, seq, now});
                else
                        (void)g_hash_table_remove(l->seen, &c->ino);
                (void)pthread_mutex_unlock(&l->lock);
        }
}

void rule_locks_lost_changes(struct fs *fs) {
        struct tree_usage usage;

        tree_usage(fs->config.state->state.tree, &usage);
        HOLD(&fs->rule_locks->lock);
        fs->rule_locks->lost_below = usage.next_ino;
        g_hash_table_remove_all(fs->rule_locks->told);
}

bool rule_locks_take_loss(struct fs *fs, uint64_t parent, const char *name) {
        const struct tree *t = shared_state_read(fs->config.state)->tree;
        struct rule_locks *l = fs->rule_locks;
        struct rule_lock lock;
        uint64_t ino = 0;
        const bool is_lock = tree_lookup(t, parent, name, strlen(name), &ino) == 0 &&
                             rule_lock_find(t, ino, &lock);

        shared_state_done_read(fs->config.state);
        HOLD(&l->lock);
        return is_lock && ino < l->lost_below && g_hash_table_add(l->told, GSIZE_TO_POINTER(ino));
}

/* A directory that is older than its rule counts from the first request to break it. */
static uint64_t unchanged_since_ms(struct rule_locks *l, uint64_t ino, uint64_t renewed,
                                   uint64_t now) {
        uint64_t since = now;

        (void)pthread_mutex_lock(&l->lock);
        const struct observation *s = g_hash_table_lookup(l->seen, &ino);
        if (s && s->renewed == renewed)
                since = s->at_ms;
        else if (!s && renewed > 0 && renewed <= l->start_seq)
                since = l->start_ms;
        else
                remember(l, (struct observation){ino, renewed, now});
        (void)pthread_mutex_unlock(&l->lock);
        return since;
}

struct break_flight {
        struct flight flight;
        struct attr attr; /* of the lock directory, for the answer */
};

static void broken(struct flight *f, const struct op_result *r) {
        const struct break_flight *breaking = CONTAINER_OF(f, struct break_flight, flight);
        struct fs_entry gone = {.ino = breaking->attr.ino, .attr = breaking->attr};

        gone.attr.nlink = 0;
        if (r->error < 0)
                reply_err(f->w.reply, r->error == -ENOENT ? -EACCES : r->error);
        else if (f->w.reply)
                f->w.reply->ops->attr(f->w.reply, &gone);
}

bool rule_locks_break(struct fs *fs, const struct fs_caller *c, uint64_t ino,
                      const struct fs_set *s, struct fs_reply *r) {
        char name[LIMIT_NAME + 1] = "";
        struct rule_lock lock;
        struct attr attr;

        if ((s->set & (FS_SET_MTIME | FS_SET_MTIME_NOW)) != FS_SET_MTIME || s->mtime.sec != 0)
                return false;
        uint64_t now = now_ms(fs), since = now;
        const struct tree *t = shared_state_read(fs->config.state)->tree;
        bool is_lock = rule_lock_find(t, ino, &lock) && tree_getattr(t, ino, &attr) == 0;
        if (is_lock) {
                memcpy(name, lock.name.text, lock.name.len);
                since = unchanged_since_ms(fs->rule_locks, ino, lock.renewed, now);
        }
        shared_state_done_read(fs->config.state);
        if (!is_lock)
                return false;
        if (now <= since + lock.after_ms) {
                reply_err(r, -EACCES);
                return true;
        }
        struct break_flight *breaking = NEW(struct break_flight);
        struct flight *f = flight_init(&breaking->flight, fs, NULL, c, OP_RMDIR, r);
        f->op.rmdir.parent = lock.parent;
        f->op.rmdir.name = flight_own_name(f, name);
        f->op.rmdir.lock = ino;
        f->op.rmdir.renewed = lock.renewed;
        breaking->attr = attr;
        f->finish = broken;
        flight_go(f);
        return true;
}
