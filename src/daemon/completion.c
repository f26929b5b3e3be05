/* completion.c: see completion.h. */
#include "completion.h"

#include "base/env.h"

#include <pthread.h>

struct completion {
        pthread_mutex_t lock; /* guards the rest */
        pthread_cond_t signalled;
        bool done;
        unsigned refs;
};

struct completion *completion_new(void) {
        struct completion *c = NEW(struct completion);

        (void)pthread_mutex_init(&c->lock, NULL);
        (void)pthread_cond_init(&c->signalled, NULL);
        c->refs = 2;
        return c;
}

void completion_release(struct completion *c) {
        (void)pthread_mutex_lock(&c->lock);
        bool last = --c->refs == 0;
        (void)pthread_mutex_unlock(&c->lock);
        if (last)
                free(c);
}

void completion_signal(void *completion) {
        struct completion *c = completion;

        (void)pthread_mutex_lock(&c->lock);
        c->done = true;
        (void)pthread_cond_signal(&c->signalled);
        (void)pthread_mutex_unlock(&c->lock);
        completion_release(c);
}

bool completion_wait(struct completion *c, uint64_t timeout_ms) {
        struct timespec until = env_until(env_monotonic_ns(env_system()) + (timeout_ms * 1000000u));
        int r = 0;

        (void)pthread_mutex_lock(&c->lock);
        while (!c->done && r == 0)
                r = pthread_cond_clockwait(&c->signalled, &c->lock, CLOCK_MONOTONIC, &until);
        bool done = c->done;
        (void)pthread_mutex_unlock(&c->lock);
        return done;
}
