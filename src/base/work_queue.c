/* work_queue.c: see base/work_queue.h. */
#include "base/work_queue.h"

#include "base/hold.h"
#include "base/thread.h"
#include "base/waker.h"

#include <glib.h>

struct work_queue {
        const char *name;
        void (*handle)(void *ctx, void *item);
        void *ctx;
        int wake;

        pthread_mutex_t lock; /* guards the rest */
        pthread_cond_t changed;
        pthread_t thread;
        GPtrArray *items; /* the first stays while it is being handled */
        bool started, ending;
};

struct work_queue *work_queue_new(const char *name, void (*handle)(void *ctx, void *item),
                                  void *ctx, int wake) {
        struct work_queue *q = NEW(struct work_queue);

        *q = (struct work_queue){name, handle, ctx, wake, .items = g_ptr_array_new()};
        (void)pthread_mutex_init(&q->lock, NULL);
        (void)pthread_cond_init(&q->changed, NULL);
        return q;
}

static void *serve(void *queue) {
        struct work_queue *q = queue;

        (void)pthread_mutex_lock(&q->lock);
        while (q->items->len > 0 || !q->ending) {
                if (q->items->len == 0) {
                        (void)pthread_cond_wait(&q->changed, &q->lock);
                        continue;
                }
                void *item = q->items->pdata[0];
                (void)pthread_mutex_unlock(&q->lock);
                q->handle(q->ctx, item);
                (void)pthread_mutex_lock(&q->lock);
                (void)g_ptr_array_remove_index(q->items, 0);
                (void)pthread_cond_broadcast(&q->changed);
                if (q->wake >= 0)
                        waker_wake(q->wake);
        }
        (void)pthread_mutex_unlock(&q->lock);
        return NULL;
}

errint_t work_queue_add(struct work_queue *q, void *item) {
        HOLD(&q->lock);
        errint_t r = q->started ? 0 : thread_start(q->name, serve, q, &q->thread);
        q->started = r == 0;
        if (q->started)
                g_ptr_array_add(q->items, item);
        (void)pthread_cond_broadcast(&q->changed);
        return r;
}

bool work_queue_is_idle(struct work_queue *q) {
        HOLD(&q->lock);
        return q->items->len == 0;
}

void work_queue_wait(struct work_queue *q) {
        HOLD(&q->lock);
        while (q->items->len > 0)
                (void)pthread_cond_wait(&q->changed, &q->lock);
}

void work_queue_free(struct work_queue *q) {
        if (!q)
                return;
        (void)pthread_mutex_lock(&q->lock);
        q->ending = true;
        (void)pthread_cond_broadcast(&q->changed);
        (void)pthread_mutex_unlock(&q->lock);
        if (q->started)
                (void)pthread_join(q->thread, NULL);
        (void)pthread_cond_destroy(&q->changed);
        (void)pthread_mutex_destroy(&q->lock);
        g_ptr_array_unref(q->items);
        free(q);
}
