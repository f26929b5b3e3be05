/* fence.c: see core/fence.h. */
#include "core/fence.h"

#include <stdatomic.h>

#define ANY_EPOCH UINT64_MAX

struct fence {
        _Atomic unsigned refs;
        _Atomic bool closed, suspended;
        _Atomic uint64_t epoch;
};

struct fence *fence_new(void) {
        struct fence *f = NEW(struct fence);

        atomic_init(&f->refs, 1);
        atomic_init(&f->epoch, ANY_EPOCH);
        return f;
}

struct fence *fence_ref(struct fence *f) {
        if (f)
                (void)atomic_fetch_add(&f->refs, 1);
        return f;
}

void fence_unref(struct fence *f) {
        if (f && atomic_fetch_sub(&f->refs, 1) == 1)
                free(f);
}

void fence_close(struct fence *f) {
        if (f)
                atomic_store(&f->closed, true);
}

bool fence_is_closed(const struct fence *f) {
        return f && atomic_load(&f->closed);
}

void fence_suspend(struct fence *f, bool suspended) {
        if (f)
                atomic_store(&f->suspended, suspended);
}

bool fence_refuses(const struct fence *f) {
        return f && (atomic_load(&f->suspended) || atomic_load(&f->closed));
}

void fence_limit(struct fence *f, uint64_t epoch) {
        uint64_t before = ANY_EPOCH;

        if (f && !atomic_compare_exchange_strong(&f->epoch, &before, epoch) && before != epoch)
                atomic_store(&f->epoch, 0);
}

bool fence_allows_epoch(const struct fence *f, uint64_t epoch) {
        const uint64_t only = f ? atomic_load(&f->epoch) : ANY_EPOCH;

        return only == ANY_EPOCH || (only == epoch && only != 0);
}
