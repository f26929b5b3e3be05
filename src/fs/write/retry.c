/* retry.c: see retry.h. */
#include "retry.h"

#include "internal.h"

static bool has_only_content(const struct node *n) {
        const struct flight *f = n->queue;

        while (f && f->kind == FLIGHT_CONTENT)
                f = f->next;
        return !f;
}

errint_t retry_timer(struct node *n, uint64_t now_ms) {
        const bool writable = fs_writable(n->fs) == 0;

        (void)pthread_mutex_lock(&n->lock);
        if (n->retry.until_ms == 0 || !n->queue)
                n->retry.until_ms =
                        n->fs->config.clustered && has_only_content(n) ? now_ms + RETRY_MS : 0;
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
                if (f->launched)
                        return true;
        return false;
}

bool retry_takes(struct flight *f, errint_t error) {
        const struct fs_backend *b = backend_of(f->fs);
        struct node *n = f->node;

        if (error != -EROFS)
                return false;
        const uint64_t now_ms = b->monotonic_ms(b->ctx);
        (void)pthread_mutex_lock(&n->lock);
        const bool takes = now_ms < n->retry.until_ms && !f->applied && !is_overtaken(f);
        if (takes) {
                f->launched = false;
                f->reserved = 0; /* released by the first attempt */
                n->retry.waiting = true;
        }
        (void)pthread_mutex_unlock(&n->lock);
        if (takes)
                node_list_again(n, now_ms);
        return takes;
}
