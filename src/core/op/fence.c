/* fence.c: see core/fence.h. */
#include "core/fence.h"

#include <stdatomic.h>

struct fence {
        _Atomic unsigned refs;
        _Atomic bool closed;
};

struct fence *fence_new(void) {
        struct fence *f = NEW(struct fence);

        atomic_init(&f->refs, 1);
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
