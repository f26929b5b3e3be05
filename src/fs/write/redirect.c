/* redirect.c: see redirect.h. */
#include "redirect.h"

#include "base/hold.h"
#include "internal.h"

void opening_begin(struct handle *h) {
        struct node *n = h->node;
        if (!handle_writes(h))
                return;
        (void)pthread_mutex_lock(&n->lock);
        n->opening = g_slist_prepend(n->opening, h);
        (void)pthread_mutex_unlock(&n->lock);
}

void opening_end(struct handle *h) {
        struct node *n = h->node;
        if (!handle_writes(h))
                return;
        (void)pthread_mutex_lock(&n->lock);
        n->opening = g_slist_remove(n->opening, h);
        (void)pthread_mutex_unlock(&n->lock);
}

static GSList *opening_of(const struct node *n, int32_t pid) {
        GSList *link = n->opening;
        while (link && ((const struct handle *)link->data)->opener.pid != pid)
                link = link->next;
        return link;
}

bool opening_has(struct node *n, int32_t pid) {
        HOLD(&n->lock);
        return opening_of(n, pid) != NULL;
}

struct handle *opening_take(struct node *n, int32_t pid) {
        (void)pthread_mutex_lock(&n->lock);
        GSList *link = opening_of(n, pid);
        struct handle *found = link ? handle_ref(link->data) : NULL;
        if (found)
                n->opening = g_slist_delete_link(n->opening, link);
        (void)pthread_mutex_unlock(&n->lock);
        return found;
}

static struct redirect current(struct node *n) {
        (void)pthread_mutex_lock(&n->lock);
        struct redirect r = n->g.redirect;
        (void)pthread_mutex_unlock(&n->lock);
        return r;
}

void redirect_truncated(struct node *n, const struct handle *h) {
        if (!n->fs->config.clustered)
                return;
        (void)pthread_mutex_lock(&n->lock);
        if (n->g.dirty && n->g.edit.data_bytes == 0)
                n->g.redirect = (struct redirect){.handle = h};
        (void)pthread_mutex_unlock(&n->lock);
}

bool redirect_holds_close(struct handle *h, int32_t pid) {
        struct node *n = h->node;
        const struct fs_backend *b = backend_of(n->fs);
        struct redirect r = current(n);
        if (r.handle != h)
                return false;
        if (pid != h->opener.pid) /* a child that has written nothing */
                return r.held_until_ms != 0 || b->is_shell(h->opener.pid);
        if (r.held_until_ms != 0 || !b->is_shell(pid))
                return false;
        uint64_t until_ms = b->monotonic_ms(b->ctx) + REDIRECT_HOLD_MS;
        (void)pthread_mutex_lock(&n->lock);
        bool unchanged = n->g.redirect.handle == h;
        if (unchanged)
                n->g.redirect.held_until_ms = until_ms;
        (void)pthread_mutex_unlock(&n->lock);
        return unchanged;
}

bool redirect_holds_timer(struct node *n, uint64_t now_ms) {
        if (now_ms >= current(n).held_until_ms)
                return false;
        node_list_again(n, now_ms);
        return true;
}

bool redirect_released(struct handle *h) {
        struct node *n = h->node;
        (void)pthread_mutex_lock(&n->lock);
        bool pending = n->g.redirect.handle == h;
        if (n->withdrawn == h)
                n->withdrawn = NULL;
        (void)pthread_mutex_unlock(&n->lock);
        return pending;
}

/* A write of the same bytes changes only the times, and sets both. */
static bool is_write(struct fs *fs, const struct change *c) {
        struct attr a;
        if (c->kind != CHANGE_ATTR)
                return c->kind == CHANGE_CONTENT;
        errint_t error = tree_getattr(shared_state_read(fs->config.state)->tree, c->ino, &a);
        shared_state_done_read(fs->config.state);
        return error == 0 && a.mtime.sec == a.ctime.sec && a.mtime.nsec == a.ctime.nsec;
}

/* The other node's write may have come before the truncation. The node's lock is held. */
static bool may_be_later(const struct node *n) {
        const GSList *l = n->g.sequences;

        while (l && !sequence_may_be_later(l->data))
                l = l->next;
        return l != NULL;
}

void redirect_changed(struct fs *fs, const struct change_set *changes) {
        for (size_t i = 0; i < changes->n && atomic_load(&fs->overlays) != 0; i++) {
                CLEANUP(node_unrefp) struct node *n = node_find(fs, changes->items[i].ino);
                if (!n || current(n).held_until_ms == 0 || !is_write(fs, &changes->items[i]))
                        continue;
                uint64_t unused = 0;
                (void)pthread_mutex_lock(&n->lock);
                if (n->g.redirect.held_until_ms != 0 && !may_be_later(n)) {
                        n->withdrawn = n->g.redirect.handle;
                        unused = gather_drop(n);
                }
                (void)pthread_mutex_unlock(&n->lock);
                if (unused > 0)
                        backend_of(fs)->release(backend_of(fs)->ctx, unused);
        }
}

errint_t redirect_writing(struct handle *h, const struct fs_caller *c) {
        struct node *n = h->node;
        if (atomic_load(&n->withdrawn) != h)
                return 0;
        struct gather_args w = {.what = GATHER_TRUNCATE,
                                .handle = h,
                                .now = fs_now(n->fs),
                                .caller = handle_caller(h, c)};
        errint_t error = node_change(n, &w);
        if (error == 0) /* the kernel has the other node's size and pages */
                backend_of(n->fs)->invalidate_inode(backend_of(n->fs)->ctx, n->ino);
        return error;
}
