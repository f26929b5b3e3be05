/* reserver.c: see reserver.h. */
#include "reserver.h"

#include "base/hold.h"
#include "base/work_queue.h"

struct reserver {
        struct work_queue *queue;
        pthread_mutex_t lock; /* guards `refuses`, and the outcomes of the jobs */
        pthread_cond_t changed;
        bool refuses;
};

/* Freed by the caller, or by the thread if the caller has given up. */
struct reserver_job {
        struct store *store;
        uint64_t bytes;
        bool frees;
        bool done, abandoned;
        errint_t error;
};

static void run_job(void *ctx, void *item) {
        struct reserver *r = ctx;
        struct reserver_job *job = item;
        const errint_t error = job->store->ops->reserve(job->store, job->bytes, job->frees);

        HOLD(&r->lock);
        job->error = error;
        job->done = true;
        (void)pthread_cond_broadcast(&r->changed);
        if (!job->abandoned)
                return;
        if (error == 0)
                job->store->ops->release(job->store, job->bytes);
        free(job);
}

struct reserver *reserver_new(void) {
        struct reserver *r = NEW(struct reserver);

        r->queue = work_queue_new("reserve", run_job, r, -1);
        (void)pthread_mutex_init(&r->lock, NULL);
        (void)pthread_cond_init(&r->changed, NULL);
        return r;
}

void reserver_wait(struct reserver *r) {
        work_queue_wait(r->queue);
}

void reserver_free(struct reserver *r) {
        work_queue_free(r->queue);
        (void)pthread_cond_destroy(&r->changed);
        (void)pthread_mutex_destroy(&r->lock);
        free(r);
}

static errint_t delegate(struct reserver *r, struct reserver_job what) {
        HOLD(&r->lock);
        if (r->refuses)
                return -EROFS;
        cleanup_free struct reserver_job *job = NEW(struct reserver_job);
        *job = what;
        const errint_t error = work_queue_add(r->queue, job);
        if (error < 0)
                return error;
        while (!job->done && !r->refuses)
                (void)pthread_cond_wait(&r->changed, &r->lock);
        if (job->done)
                return job->error;
        job->abandoned = true;
        job = NULL;
        return -EROFS;
}

errint_t reserver_reserve(struct reserver *r, struct store *store, uint64_t bytes, bool frees) {
        if (!store->ops->try_reserve)
                return store->ops->reserve(store, bytes, frees);
        if (store->ops->try_reserve(store, bytes, frees))
                return 0;
        return delegate(r, (struct reserver_job){.store = store, .bytes = bytes, .frees = frees});
}

void reserver_refuse(struct reserver *r, bool on) {
        HOLD(&r->lock);
        r->refuses = on;
        (void)pthread_cond_broadcast(&r->changed);
}
