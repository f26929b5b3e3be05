/* intake.c: see intake.h. */
#include "intake.h"

#include <pthread.h>

struct intake {
        struct net_handler engine;
        pthread_mutex_t lock; /* guards the rest */
        pthread_cond_t changed;
        enum intake_mode mode;
        bool passing;
};

struct intake *intake_new(const struct net_handler *engine) {
        struct intake *i = NEW(struct intake);

        i->engine = *engine;
        (void)pthread_mutex_init(&i->lock, NULL);
        (void)pthread_cond_init(&i->changed, NULL);
        return i;
}

void intake_free(struct intake *i) {
        if (!i)
                return;
        (void)pthread_cond_destroy(&i->changed);
        (void)pthread_mutex_destroy(&i->lock);
        free(i);
}

void intake_set(struct intake *i, enum intake_mode mode) {
        if (!i)
                return;
        (void)pthread_mutex_lock(&i->lock);
        i->mode = mode;
        (void)pthread_cond_broadcast(&i->changed);
        (void)pthread_mutex_unlock(&i->lock);
}

bool intake_is_passing(struct intake *i) {
        if (!i)
                return false;
        (void)pthread_mutex_lock(&i->lock);
        bool passing = i->passing;
        (void)pthread_mutex_unlock(&i->lock);
        return passing;
}

static bool enter(struct intake *i, bool is_message) {
        (void)pthread_mutex_lock(&i->lock);
        while (is_message && i->mode == INTAKE_WAIT)
                (void)pthread_cond_wait(&i->changed, &i->lock);
        bool passes = i->passing = i->mode != INTAKE_DISCARD;
        (void)pthread_mutex_unlock(&i->lock);
        return passes;
}

static void leave(struct intake *i) {
        (void)pthread_mutex_lock(&i->lock);
        i->passing = false;
        (void)pthread_mutex_unlock(&i->lock);
}

static void on_deliver(void *ctx, struct net_member sender, const void *data, size_t len) {
        struct intake *i = ctx;

        if (enter(i, true))
                i->engine.deliver(i->engine.ctx, sender, data, len);
        leave(i);
}

static void on_view(void *ctx, struct net_ring ring, const struct net_member *members, size_t n) {
        struct intake *i = ctx;

        if (enter(i, false))
                i->engine.view(i->engine.ctx, ring, members, n);
        leave(i);
}

static void on_quorum(void *ctx, const struct quorum_verdict *q) {
        struct intake *i = ctx;

        if (enter(i, false))
                i->engine.quorum(i->engine.ctx, q);
        leave(i);
}

static void on_writable(void *ctx) {
        struct intake *i = ctx;

        i->engine.writable(i->engine.ctx);
}

static void on_closed(void *ctx, const char *reason) {
        struct intake *i = ctx;

        i->engine.closed(i->engine.ctx, reason);
}

struct net_handler intake_handler(struct intake *i) {
        struct net_handler handler = {.deliver = on_deliver,
                                      .view = on_view,
                                      .quorum = on_quorum,
                                      .writable = on_writable,
                                      .closed = on_closed,
                                      .ctx = i};

        return handler;
}
