/* node_io.c: changing and looking at the content of an inode in use, with the locks taken and the backend asked. */
#include "internal.h"

void fs_set_gather(struct fs *fs, uint64_t ms) {
        uint64_t at = backend_of(fs)->monotonic_ms(backend_of(fs)->ctx) + ms;

        (void)pthread_mutex_lock(&fs->dirty_lock);
        atomic_store(&fs->gather_ms, ms);
        for (GList *l = fs->dirty.head; l; l = l->next) /* stays in order */
                ((struct node *)l->data)->deadline_ms = MIN_OF(((struct node *)l->data)->deadline_ms, at);
        bool arm = !g_queue_is_empty(&fs->dirty);
        (void)pthread_mutex_unlock(&fs->dirty_lock);
        if (arm)
                backend_of(fs)->arm(backend_of(fs)->ctx, at);
        temp_wake(fs);
}

/* What a change of a gather has to be followed by, once the locks are released. An inode may be listed for a gather that another thread
 * has sent already: the time of the next one begins with its own first change. */
void node_list_dirty(struct node *n, bool anew) {
        struct fs *fs = n->fs;
        if (!anew && atomic_load(&n->listed))
                return;
        uint64_t at = backend_of(fs)->monotonic_ms(backend_of(fs)->ctx) + atomic_load(&fs->gather_ms);
        (void)pthread_mutex_lock(&fs->dirty_lock);
        bool listed = atomic_load(&n->listed), arm = g_queue_is_empty(&fs->dirty);
        if (!listed) {
                atomic_store(&n->listed, true);
                g_queue_push_tail(&fs->dirty, node_ref(n));
                n->dirty_link = fs->dirty.tail;
        } else if (anew) {
                g_queue_unlink(&fs->dirty, n->dirty_link);
                g_queue_push_tail_link(&fs->dirty, n->dirty_link);
        }
        if (!listed || anew)
                n->deadline_ms = at;
        (void)pthread_mutex_unlock(&fs->dirty_lock);
        if (arm)
                backend_of(fs)->arm(backend_of(fs)->ctx, at);
}

void node_list_again(struct node *n, uint64_t now_ms) {
        node_list_dirty(n, false);
        backend_of(n->fs)->arm(backend_of(n->fs)->ctx, now_ms + atomic_load(&n->fs->gather_ms));
}

/* The lock is held. Nothing is gathered any more, nor reserved: the timer need not come, and a file that was created, written and closed
 * does not stay in memory until it would. Returns true if the list's reference is the caller's now. */
static bool unlist(struct node *n) {
        struct fs *fs = n->fs;
        if (!atomic_load(&n->listed))
                return false;
        (void)pthread_mutex_lock(&fs->dirty_lock);
        bool was = atomic_load(&n->listed);
        if (was) {
                g_queue_delete_link(&fs->dirty, n->dirty_link);
                atomic_store(&n->listed, false);
        }
        (void)pthread_mutex_unlock(&fs->dirty_lock);
        return was;
}

/* The gather releases its reservations as one sum, so it holds either whole units or less than one unit in all (FS_RESERVE_UNIT).
 * Returns the part that does not fit this rule. */
static uint64_t book(struct node *n, uint64_t got) {
        (void)pthread_mutex_lock(&n->lock);
        uint64_t sum = n->g.reserved + got, smaller = MIN_OF(n->g.reserved, got);
        uint64_t surplus = sum >= FS_RESERVE_UNIT && smaller < FS_RESERVE_UNIT ? smaller : 0;
        n->g.reserved = sum - surplus;
        (void)pthread_mutex_unlock(&n->lock);
        return surplus;
}

/* In large steps, so that not every write asks; in small ones on a nearly full disk. A small write asks for no unit of the content file,
 * since that could cost old versions. */
static errint_t reserve(struct node *n, uint64_t bytes) {
        static_assert(GATHER_RESERVE % FS_RESERVE_UNIT == 0, "a step is whole units");
        const struct fs_backend *b = backend_of(n->fs);
        (void)pthread_mutex_lock(&n->lock);
        const uint64_t had = n->g.reserved;
        (void)pthread_mutex_unlock(&n->lock);
        const bool small = had + bytes < FS_RESERVE_UNIT;
        uint64_t got = small ? FS_RESERVE_UNIT - 1 - had : (bytes + GATHER_RESERVE - 1) / GATHER_RESERVE * GATHER_RESERVE;
        errint_t r = b->reserve(b->ctx, got, false);
        if (r == -ENOSPC && !small && got != bytes) {
                got = (bytes + FS_RESERVE_UNIT - 1) / FS_RESERVE_UNIT * FS_RESERVE_UNIT;
                r = b->reserve(b->ctx, got, false);
        }
        if (r < 0)
                return r;
        uint64_t surplus = book(n, got);
        if (surplus > 0)
                b->release(b->ctx, surplus);
        return 0;
}

static errint_t content(struct node *n, bool past, struct blob **ret) {
        struct fs *fs = n->fs;
        CLEANUP(blob_unrefp) struct blob *base = NULL;
        struct blob *view = NULL;
        const struct state *s = shared_state_read(fs->config.state);
        errint_t r = atomic_load(&n->gone) ? -ESTALE : tree_content(s->tree, n->ino, &base);
        if (r == 0 && !atomic_load(&n->overlay)) {
                *ret = past ? past_content(fs, n->ino) : NULL;
                if (!*ret)
                        *ret = steal_pointer(&base);
        } else if (r == 0) {
                (void)pthread_mutex_lock(&n->lock);
                r = gather_view(n, base, &view);
                if (r == 0)
                        *ret = blob_ref(view);
                (void)pthread_mutex_unlock(&n->lock);
        }
        shared_state_done_read(fs->config.state);
        return r == -ENOENT ? -ESTALE : r;
}

errint_t node_content(struct node *n, struct blob **ret) {
        return content(n, false, ret);
}

errint_t node_shown(struct node *n, struct blob **ret) {
        return content(n, true, ret);
}

static errint_t change_once(struct node *n, struct gather_args *w) {
        CLEANUP(blob_unrefp) struct blob *base = NULL;
        const struct state *s = shared_state_read(n->fs->config.state);
        errint_t r = atomic_load(&n->gone) ? -ESTALE : tree_content(s->tree, n->ino, &base);
        if (r == 0) {
                (void)pthread_mutex_lock(&n->lock);
                r = atomic_load(&n->revoked) ? -ESTALE : gather_change(n, s->tree, base, w);
                if (r == 0)
                        past_overrule(n->fs, n->ino);
                (void)pthread_mutex_unlock(&n->lock);
        }
        shared_state_done_read(n->fs->config.state);
        return r == -ENOENT ? -ESTALE : r;
}

errint_t node_change(struct node *n, struct gather_args *w) {
        errint_t r = mapping_check_write(n);
        if (r < 0)
                return r;
        CLEANUP(fs_guard_freep) struct fs_guard *guard = guard_for_write(n, w->handle, w->caller.pid, w->mapped);
        if (w->handle)
                w->sequence = w->handle->sequence;
        if (guard_is_fenced(guard) || sequence_has_failed(w->sequence))
                return sequence_error(n);
        w->guard = guard;
        while ((r = change_once(n, w)) == -EAGAIN) {
                r = reserve(n, w->want);
                if (r < 0)
                        break;
        }
        w->guard = NULL;
        if (r == 0 && w->what == GATHER_TRUNCATE)
                allocations_cut(n->fs->allocations, n->ino, w->length, INT64_MAX - w->length);
        if (r == -ESTALE && atomic_load(&n->revoked))
                sequence_fail(n, w->sequence, SEQUENCE_REVOKED);
        node_list_dirty(n, w->began); /* also after a failure: what was reserved is released when the timer finds nothing gathered */
        if (w->queued)
                node_pump(n);
        if (r == 0 && w->misplaced)
                backend_of(n->fs)->invalidate_inode(backend_of(n->fs)->ctx, n->ino);
        return r;
}

static errint_t detach(struct node *n) {
        struct fs *fs = n->fs;
        CLEANUP(blob_unrefp) struct blob *base = NULL;
        const struct state *s = shared_state_read(fs->config.state);
        (void)tree_content(s->tree, n->ino, &base); /* gone: the operation will be told */
        (void)pthread_mutex_lock(&n->lock);
        bool lost = atomic_load(&n->gone) && n->g.dirty, unlisted = false;
        GSList *failed = lost ? steal_pointer(&n->g.sequences) : NULL;
        uint64_t unused = lost ? gather_drop(n) : 0;
        errint_t r = lost ? -ESTALE : gather_detach(n, base);
        if (!n->g.dirty) {
                unused += n->g.reserved;
                n->g.reserved = 0;
                unlisted = !n->retry.waiting && unlist(n);
        }
        (void)pthread_mutex_unlock(&n->lock);
        shared_state_done_read(fs->config.state);
        if (unused > 0)
                backend_of(fs)->release(backend_of(fs)->ctx, unused);
        for (const GSList *l = failed; l; l = l->next)
                sequence_fail(n, l->data, "the file no longer exists");
        sequences_free(failed);
        if (unlisted)
                node_unref(n); /* the caller has one of its own */
        return r;
}

errint_t node_send(struct node *n) {
        errint_t r = detach(n);
        node_pump(n);
        return r;
}

errint_t node_flush_ahead(struct node *n) {
        (void)pthread_mutex_lock(&n->lock);
        n->retry = (struct retry){0};
        (void)pthread_mutex_unlock(&n->lock);
        errint_t r = detach(n);
        if (r < 0) /* the caller will queue nothing */
                node_pump(n);
        return r;
}

errint_t node_flush(struct node *n) {
        errint_t r = node_flush_ahead(n);
        node_pump(n);
        return r;
}

void node_flush_refused(struct node *n) {
        (void)pthread_mutex_lock(&n->lock);
        bool refused = gather_is_refused(n);
        (void)pthread_mutex_unlock(&n->lock);
        if (refused)
                (void)node_flush(n); /* else the timer does it */
}

errint_t node_flush_behind(struct node *n, struct gate *g) {
        (void)pthread_mutex_lock(&n->lock);
        uint64_t seen = n->error_seq;
        (void)pthread_mutex_unlock(&n->lock);
        errint_t r = g->closes_log ? node_flush_ahead(n) : node_flush(n); /* a refusal has to find its fence */
        (void)pthread_mutex_lock(&n->lock);
        gate_fence(g, n, seen);
        (void)pthread_mutex_unlock(&n->lock);
        node_pump(n); /* a write that was kept makes its last attempt */
        return r;
}

void flush_all_behind(struct fs *fs, struct gate *g) {
        temp_publish_all(fs, g);
        GPtrArray *all = node_all(fs);
        for (guint i = 0; i < all->len; i++)
                gate_fail(g, node_flush_behind(g_ptr_array_index(all, i), g));
        g_ptr_array_unref(all);
}
