/* writers.c: see writers.h. */
#include "writers.h"

#include "internal.h"

void writers_count(struct handle *h, int delta) {
        if (handle_writes(h))
                h->node->writers.handles += (unsigned)delta;
}

void writers_sending(struct node *n) {
        struct writers *w = &n->writers;
        if (w->unfinished || w->handles == 0)
                return;
        w->unfinished = true;
        w->since = n->fs->config.state->state.pos.seq;
}

static uint64_t applied_seq(struct fs *fs) {
        uint64_t seq = shared_state_read(fs->config.state)->pos.seq;
        shared_state_done_read(fs->config.state);
        return seq;
}

static void send_closed(struct fs *fs, uint64_t ino, uint64_t seq) {
        const struct fs_backend *b = backend_of(fs);
        struct close_notice notice = {.closed = true, .ino = ino, .seq = seq};
        uint64_t incarnation = 0;
        b->self(b->ctx, &notice.node, &incarnation);
        b->close_notice(b->ctx, &notice);
}

static void finish_changes(struct node *n) {
        (void)pthread_mutex_lock(&n->lock);
        bool asked = n->writers.asked;
        n->writers.unfinished = n->writers.asked = false;
        (void)pthread_mutex_unlock(&n->lock);
        if (asked)
                send_closed(n->fs, n->ino, applied_seq(n->fs));
}

static void all_stable(struct gate *g, errint_t error) {
        (void)error; /* it stays with the inode */
        finish_changes(g->ctx);
        node_unref(g->ctx);
}

void writers_released(struct handle *h) {
        struct node *n = h->node;
        struct gate *g = NULL;
        if (!handle_writes(h) || !n->fs->config.clustered)
                return;
        (void)pthread_mutex_lock(&n->lock);
        if (n->queue) {
                g = gate_new(n->fs, NULL, all_stable);
                g->ctx = node_ref(n);
                gate_fence(g, n, n->error_seq);
        }
        (void)pthread_mutex_unlock(&n->lock);
        node_pump(n);
        if (g)
                gate_pass(g);
        else
                finish_changes(n);
}

void fs_close_asked(struct fs *fs, const struct close_notice *question) {
        if (question->seq > applied_seq(fs)) /* it will be asked again */
                return;
        CLEANUP(node_unrefp) struct node *n = node_find(fs, question->ino);
        bool open = false;
        if (n) {
                struct writers *w = &n->writers;
                (void)pthread_mutex_lock(&n->lock);
                open = w->unfinished && w->handles > 0 && question->seq > w->since;
                w->asked = w->asked || open;
                (void)pthread_mutex_unlock(&n->lock);
        }
        if (!open)
                send_closed(fs, question->ino, question->seq);
}
