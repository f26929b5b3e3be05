/* retry.c: see retry.h. */
#include "retry.h"

#include "internal.h"

static bool has_only_content(const struct node *n) {
        const struct flight *f = n->queue;

        while (f && f->kind == FLIGHT_CONTENT)
                f = f->next;
        return !f;
}

static uint64_t deadline(const struct node *n, uint64_t now_ms) {
        if (!n->fs->config.clustered || !has_only_content(n))
                return 0;
        return mapping_keeps_stores(&n->mapping) ? UINT64_MAX : now_ms + RETRY_MS;
}

errint_t retry_timer(struct node *n, uint64_t now_ms) {
        const bool writable = fs_writable(n->fs) == 0;

        (void)pthread_mutex_lock(&n->lock);
        if (n->retry.until_ms == 0 || !n->queue)
                n->retry.until_ms = deadline(n, now_ms);
        const bool waits = n->retry.waiting && !writable && now_ms < n->retry.until_ms;
        n->retry.waiting = waits;
        (void)pthread_mutex_unlock(&n->lock);
        if (!waits)
                return node_send(n);
        node_list_again(n, now_ms);
        return 0;
}

/* Sending f again would put it after another open file's later writes. */
static bool is_overtaken(const struct flight *f) {
        for (f = f->next; f; f = f->next)
                if (f->launched && f->kind != FLIGHT_FENCE && !guard_is_suspended(f->guard))
                        return true;
        return false;
}

/* The node's lock is held. */
static bool requeue(struct flight *f) {
        if (f->applied || is_overtaken(f))
                return false;
        f->launched = false;
        f->reserved = 0; /* released by the first attempt */
        return true;
}

static bool waits_for_lock(struct flight *f) {
        (void)pthread_mutex_lock(&f->node->lock);
        const bool takes = requeue(f);
        (void)pthread_mutex_unlock(&f->node->lock);
        if (takes)
                node_pump(f->node);
        return takes;
}

bool retry_takes(struct flight *f, errint_t error) {
        const struct fs_backend *b = backend_of(f->fs);
        struct node *n = f->node;

        if (error == -ENOLCK && guard_is_suspended(f->guard))
                return waits_for_lock(f);
        if (error != -EROFS)
                return false;
        const uint64_t now_ms = b->monotonic_ms(b->ctx);
        (void)pthread_mutex_lock(&n->lock);
        const bool takes = now_ms < n->retry.until_ms && requeue(f);
        if (takes)
                n->retry.waiting = true;
        (void)pthread_mutex_unlock(&n->lock);
        if (takes)
                node_list_again(n, now_ms);
        return takes;
}
