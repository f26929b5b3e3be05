/* reader_thread.c: see reader_thread.h. */
#include "reader_thread.h"

#include "base/thread.h"
#include "base/waker.h"

#include <pthread.h>

struct reader_thread {
        int wake;
        pthread_t thread;
        bool started; /* the server thread's */

        pthread_mutex_t lock; /* guards the rest */
        pthread_cond_t changed;
        void (*run)(struct ctl_call *c); /* NULL: idle */
        struct ctl_call *call;
        bool ending;
};

struct reader_thread *reader_thread_new(int wake) {
        struct reader_thread *t = NEW(struct reader_thread);

        t->wake = wake;
        (void)pthread_mutex_init(&t->lock, NULL);
        (void)pthread_cond_init(&t->changed, NULL);
        return t;
}

static void *serve(void *thread) {
        struct reader_thread *t = thread;

        (void)pthread_mutex_lock(&t->lock);
        while (t->run || !t->ending) {
                void (*run)(struct ctl_call * c) = t->run;
                struct ctl_call *call = t->call;
                if (!run) {
                        (void)pthread_cond_wait(&t->changed, &t->lock);
                        continue;
                }
                (void)pthread_mutex_unlock(&t->lock);
                run(call);
                (void)pthread_mutex_lock(&t->lock);
                t->run = NULL;
                (void)pthread_cond_broadcast(&t->changed);
                waker_wake(t->wake);
        }
        (void)pthread_mutex_unlock(&t->lock);
        return NULL;
}

errint_t reader_thread_run(struct reader_thread *t, void (*run)(struct ctl_call *c),
                           struct ctl_call *call) {
        const int error = t->started ? 0 : thread_start("control-reader", serve, t, &t->thread);

        if (error != 0)
                return error;
        t->started = true;
        (void)pthread_mutex_lock(&t->lock);
        PRE(!t->run);
        t->run = run;
        t->call = call;
        (void)pthread_cond_broadcast(&t->changed);
        (void)pthread_mutex_unlock(&t->lock);
        return 0;
}

bool reader_thread_is_idle(struct reader_thread *t) {
        (void)pthread_mutex_lock(&t->lock);
        const bool idle = !t->run;
        (void)pthread_mutex_unlock(&t->lock);
        return idle;
}

void reader_thread_wait(struct reader_thread *t) {
        (void)pthread_mutex_lock(&t->lock);
        while (t->run)
                (void)pthread_cond_wait(&t->changed, &t->lock);
        (void)pthread_mutex_unlock(&t->lock);
}

void reader_thread_free(struct reader_thread *t) {
        if (!t)
                return;
        (void)pthread_mutex_lock(&t->lock);
        t->ending = true;
        (void)pthread_cond_broadcast(&t->changed);
        (void)pthread_mutex_unlock(&t->lock);
        if (t->started)
                (void)pthread_join(t->thread, NULL);
        (void)pthread_cond_destroy(&t->changed);
        (void)pthread_mutex_destroy(&t->lock);
        free(t);
}
