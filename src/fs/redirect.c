/* redirect.c: see redirect.h. */
#include "redirect.h"

#include "internal.h"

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
        const struct fs_backend *b = backend_of(n->fs);
        if (now_ms >= current(n).held_until_ms)
                return false;
        node_list_dirty(n, false);
        b->arm(b->ctx, now_ms + atomic_load(&n->fs->gather_ms));
        return true;
}

bool redirect_pending(struct handle *h) {
        return current(h->node).handle == h;
}
