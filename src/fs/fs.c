/* fs.c: the request layer as a whole: start, timer, end, and what it is told of changes. */
#include "call/admit.h"
#include "call/recent.h"
#include "internal.h"
#include "lock/idle_claims.h"
#include "lock/reclaim.h"
#include "lock/rule_locks.h"
#include "lock/strays.h"
#include "lock/prior_holders.h"
#include "write/content_flight.h"

#include "base/log.h"

#include <stdio.h>

struct fs *fs_new(const struct fs_config *config) {
        struct fs *fs = NEW(struct fs);
        fs->config = *config;
        atomic_store(&fs->gather_ms, config->gather_ms);
        for (size_t i = 0; i < FS_SHARDS; i++) {
                (void)pthread_mutex_init(&fs->shards[i].lock, NULL);
                fs->shards[i].nodes = g_hash_table_new(g_int64_hash, g_int64_equal);
        }
        (void)pthread_mutex_init(&fs->dirty_lock, NULL);
        (void)pthread_mutex_init(&fs->waiting_lock, NULL);
        (void)pthread_mutex_init(&fs->locks_lock, NULL);
        (void)pthread_mutex_init(&fs->handles_lock, NULL);
        (void)pthread_mutex_init(&fs->owed_lock, NULL);
        fs->owed = g_hash_table_new(g_direct_hash, g_direct_equal);
        g_queue_init(&fs->dirty);
        fs->waiting = g_hash_table_new(g_int64_hash, g_int64_equal);
        fs->budget = budget_new();
        fs->lock_budget = lock_budget_new(fs->budget);
        fs->grants = grants_new();
        fs->reclaims = reclaims_new();
        fs->unlinked = unlinked_new();
        fs->temps = temps_new();
        fs->allocations = allocations_new();
        struct crash_table *losses = config->incomplete_table ? config->incomplete_table : config->crash_table;
        fs->incomplete = incomplete_new(losses);
        fs->unreported = unreported_new(losses);
        fs->admission = admission_new();
        fs->recent = recent_new();
        fs->path_uses = path_uses_new();
        fs->rule_locks = rule_locks_new();
        fs->idle_claims = idle_claims_new();
        past_init(fs);
        history_init(fs);
        events_init(fs);
        if (config->backend.kernel_knows) {
                struct tree *t = shared_state_write(config->state)->tree;
                tree_keep_removed(t);
                past_follow(fs, t);
                shared_state_done_write(config->state);
        }
        fs->started = fs_now(fs);
        fs->base = shared_state_read(config->state)->pos;
        shared_state_done_read(config->state);
        rule_locks_restart(fs, fs->base.seq);
        return fs;
}

/* The next that is due; its reference. */
static struct node *dirty_pop(struct fs *fs, uint64_t now_ms, uint64_t *ret_next) {
        (void)pthread_mutex_lock(&fs->dirty_lock);
        struct node *n = g_queue_peek_head(&fs->dirty);
        if (n && n->deadline_ms > now_ms) {
                *ret_next = n->deadline_ms;
                n = NULL;
        } else if (n) {
                (void)g_queue_pop_head(&fs->dirty);
                atomic_store(&n->listed, false);
        }
        (void)pthread_mutex_unlock(&fs->dirty_lock);
        return n;
}

void fs_tick(struct fs *fs, uint64_t now_ms) {
        uint64_t next = 0;
        struct node *n;
        waiting_tick(fs, now_ms);
        budget_log_limits(fs->budget, now_ms);
        if (atomic_load(&fs->paused))
                return;
        reclaims_ask(fs);
        strays_release(fs);
        path_uses_tick(fs, now_ms);
        prior_holders_tick(fs, now_ms);
        temp_tick(fs, now_ms);
        budget_log(fs->budget, now_ms);
        (void)pthread_mutex_lock(&fs->dirty_lock);
        size_t left = g_queue_get_length(&fs->dirty); /* each once */
        (void)pthread_mutex_unlock(&fs->dirty_lock);
        while (left-- > 0 && (n = dirty_pop(fs, now_ms, &next))) {
                if (!redirect_holds_timer(n, now_ms) && retry_timer(n, now_ms) < 0)
                        node_list_dirty(n, false); /* out of memory: later */
                node_unref(n);
        }
        if (next != 0)
                backend_of(fs)->arm(backend_of(fs)->ctx, next);
        else
                content_room_drop(fs); /* nobody writes */
}

static void finish_shutdown(struct gate *g, errint_t error) {
        if (error < 0)
                log_warning("writes to files that were still open could not be saved at shutdown: %s", strerror(-error));
        g->on_done(g->ctx);
}

static void flush_all(struct fs *fs, void (*done)(void *ctx), void *ctx) {
        struct gate *g = gate_new(fs, NULL, finish_shutdown);
        g->on_done = done;
        g->ctx = ctx;
        flush_all_behind(fs, g);
        gate_pass(g);
}

void fs_flush_all(struct fs *fs, void (*done)(void *ctx), void *ctx) {
        if (fs_is_patient(fs))
                done(ctx);
        else
                flush_all(fs, done, ctx);
}

void fs_shutdown(struct fs *fs, void (*done)(void *ctx), void *ctx) {
        locks_shutdown(fs);
        flush_all(fs, done, ctx);
}

void fs_free(struct fs *fs) {
        struct node *n;
        uint64_t next = 0;
        if (!fs)
                return;
        locks_shutdown(fs);
        incomplete_freeze(fs->incomplete);
        while (fs->handles) /* never released: the mount was detached while in use */
                handle_unref(fs->handles);
        while ((n = dirty_pop(fs, UINT64_MAX, &next))) {
                (void)pthread_mutex_lock(&n->lock);
                (void)gather_drop(n);
                (void)pthread_mutex_unlock(&n->lock);
                node_unref(n);
        }
        temps_free(fs);
        allocations_free(fs->allocations);
        PRE(g_hash_table_size(fs->waiting) == 0);
        for (size_t i = 0; i < FS_SHARDS; i++) {
                PRE(g_hash_table_size(fs->shards[i].nodes) == 0); /* else operations are under way */
                g_hash_table_destroy(fs->shards[i].nodes);
                (void)pthread_mutex_destroy(&fs->shards[i].lock);
        }
        content_room_drop(fs);
        g_hash_table_destroy(fs->waiting);
        g_slist_free_full(fs->resumed_truncations, free);
        if (fs->resumed_waits)
                g_hash_table_destroy(fs->resumed_waits);
        past_done(fs);
        history_done(fs);
        events_done(fs);
        admission_free(fs->admission);
        recent_free(fs->recent);
        path_uses_free(fs->path_uses);
        unreported_free(fs->unreported);
        incomplete_free(fs->incomplete);
        reclaims_free(fs->reclaims);
        grants_free(fs->grants);
        unlinked_free(fs->unlinked);
        rule_locks_free(fs->rule_locks);
        idle_claims_free(fs->idle_claims);
        lock_budget_free(fs->lock_budget);
        budget_free(fs->budget);
        (void)pthread_mutex_destroy(&fs->dirty_lock);
        (void)pthread_mutex_destroy(&fs->waiting_lock);
        (void)pthread_mutex_destroy(&fs->locks_lock);
        (void)pthread_mutex_destroy(&fs->handles_lock);
        (void)pthread_mutex_destroy(&fs->owed_lock);
        g_hash_table_destroy(fs->owed);
        free(fs);
}

bool fs_lacks_tree(struct fs *fs) {
        return backend_of(fs)->has_tree && !backend_of(fs)->has_tree(backend_of(fs)->ctx);
}

errint_t fs_writable(struct fs *fs) {
        errint_t r = backend_of(fs)->writable(backend_of(fs)->ctx);
        return r == FS_ONLY_REMOVALS ? -EACCES : r;
}

errint_t fs_removable(struct fs *fs) {
        errint_t r = backend_of(fs)->writable(backend_of(fs)->ctx);
        return r == FS_ONLY_REMOVALS ? 0 : r;
}

const char *fs_forbids(struct fs *fs, const struct op *op) {
        return backend_of(fs)->forbids ? backend_of(fs)->forbids(backend_of(fs)->ctx, op) : nullptr;
}

errint_t fs_editable(struct fs *fs, uint64_t ino) {
        if (fs_forbids(fs, &(struct op){.kind = OP_WRITE, .write.ino = ino}))
                return -EACCES;
        return fs_writable(fs);
}

bool fs_restriction(struct fs *fs, char *buf, size_t size) {
        buf[0] = '\0';
        return backend_of(fs)->restriction && backend_of(fs)->restriction(backend_of(fs)->ctx, buf, size);
}

void fs_applied(struct fs *fs, void *done_ctx, const struct op_result *result) {
        struct flight *f = done_ctx;
        PRE(f->fs == fs);
        flight_applied(f, &fs->config.state->state, result);
}

const char *fs_log_name(const struct tree *t, uint64_t ino, char name[FS_LOG_NAME]) {
        char path[LIMIT_PATH] = "";
        if (t)
                (void)tree_path(t, ino, path, sizeof(path)); /* else it stays empty */
        if (path[0] != '\0')
                return log_quote(path, strlen(path), name, FS_LOG_NAME);
        (void)snprintf(name, FS_LOG_NAME, "removed inode %llu", (unsigned long long)ino);
        return name;
}

uint64_t fs_last_request(struct fs *fs, const struct state *s) {
        const struct fs_backend *b = backend_of(fs);
        uint32_t node = 0;
        uint64_t incarnation = 0;
        if (b->self)
                b->self(b->ctx, &node, &incarnation);
        return sessions_highest(s->sessions, incarnation);
}

void fs_log_refusals(struct fs *fs) {
        budget_log(fs->budget, backend_of(fs)->monotonic_ms(backend_of(fs)->ctx));
}

errint_t fs_limit(struct fs *fs, const char *setting, errint_t error) {
        const struct fs_backend *b = backend_of(fs);
        if (budget_limit_exceeded(fs->budget, setting))
                b->arm(b->ctx, b->monotonic_ms(b->ctx));
        return error;
}

errint_t fs_refuse(struct fs *fs, enum budget_kind kind, uint32_t uid) {
        errint_t r = budget_refuse(fs->budget, kind, uid);
        fs_log_refusals(fs);
        return r;
}

void fs_forget(struct fs *fs, uint64_t ino, uint64_t n) {
        (void)n; /* the tree is in memory as a whole: nothing else lives for the kernel's sake */
        fs_count(fs, METRIC_FUSE_FORGETS, 1);
        allocations_forgotten(fs, ino);
        unlinked_forgotten(fs, ino);
}

/* The kernel is not told of what it asked for itself, and nobody would be told of an inode that it does not know. */
static void forget_past(struct fs *fs, const struct change_set *changes, uint64_t seq, bool local) {
        const struct fs_backend *b = backend_of(fs);
        for (size_t i = 0; i < changes->n; i++) {
                uint64_t ino = changes->items[i].ino;
                if (changes->items[i].kind != CHANGE_CONTENT || (!local && b->kernel_knows(b->ctx, ino)))
                        continue;
                if (local)
                        past_overrule(fs, ino);
                past_remove(fs, ino, seq);
        }
}

/* Nothing here repeats what the tree says, so there is nothing to make stale: views notice another content by themselves. What is gathered
 * for an inode that is gone for good (no handle, so not pinned) is given up. */
void fs_changed(struct fs *fs, const struct change_set *changes, uint64_t seq, bool local) {
        if (changes->n_locks > 0)
                locks_changed(fs, changes, seq);
        reclaims_changed(fs, changes);
        sequences_changed(fs, changes);
        incomplete_changed(fs, changes);
        mapping_changed(fs, changes);
        allocations_changed(fs->allocations, changes, local);
        rule_locks_changed(fs, changes, seq);
        if (!local) {
                recent_changed(fs->recent, changes, fs_now_ms(fs));
                path_uses_changed(fs, changes);
                redirect_changed(fs, changes);
                temp_changed(fs, changes);
        }
        if (backend_of(fs)->kernel_knows)
                forget_past(fs, changes, seq, local);
        for (size_t i = 0; i < changes->n; i++) {
                if (changes->items[i].kind != CHANGE_INODE_GONE)
                        continue;
                unlinked_removed(fs, changes->items[i].ino);
                CLEANUP(node_unrefp) struct node *n = node_find(fs, changes->items[i].ino);
                if (!n)
                        continue;
                (void)pthread_mutex_lock(&n->lock);
                uint64_t unused = n->open == 0 ? gather_drop(n) : 0;
                gather_orphaned(n);
                n->removed_here = local;
                (void)pthread_mutex_unlock(&n->lock);
                if (unused > 0)
                        backend_of(fs)->release(backend_of(fs)->ctx, unused);
        }
}

bool fs_changed_since(struct fs *fs, uint64_t ino, uint64_t seq) {
        struct attr a;
        if (fs_is_virtual(ino))
                return false;
        const struct state *s = shared_state_read(fs->config.state);
        bool changed = tree_getattr(s->tree, ino, &a) < 0 || a.change_seq != seq;
        shared_state_done_read(fs->config.state);
        return changed;
}
