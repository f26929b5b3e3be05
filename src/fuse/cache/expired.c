/* expired.c: see expired.h. */
#include "expired.h"

#include "notify.h"

#include <pthread.h>

#define SLOTS 1024u

struct expiry {
        _Atomic uint64_t ino; /* 0: the kernel has had an answer since the invalidation began */
        uint64_t ticket;      /* of that invalidation; protected by lock, as is: */
        bool done;
};
struct expired {
        struct fuse_edge *edge;
        /* Also held while attributes alone are invalidated, which waits for no page. Otherwise that
         * could reach the kernel long after another invalidation has made it unnecessary. */
        pthread_mutex_t lock;
        uint64_t tickets; /* protected by lock */
        struct expiry slots[SLOTS];
};

struct expired *expired_new(struct fuse_edge *e) {
        struct expired *x = NEW(struct expired);
        x->edge = e;
        (void)pthread_mutex_init(&x->lock, NULL);
        return x;
}

void expired_free(struct expired *x) {
        (void)pthread_mutex_destroy(&x->lock);
        free(x);
}

/* The lock is held, but not while pages are dropped. */
static errint_t invalidate(struct expired *x, uint64_t ino, int64_t offset, int64_t length) {
        struct expiry *slot = &x->slots[ino % SLOTS];
        const bool pages = offset >= 0;
        if (!pages && slot->done && atomic_load(&slot->ino) == ino)
                return 0;

        const uint64_t ticket = ++x->tickets;
        slot->ticket = ticket;
        slot->done = false;
        atomic_store(&slot->ino, ino);
        if (pages)
                (void)pthread_mutex_unlock(&x->lock);
        errint_t r = notify_send_inode(x->edge, ino, offset, length);
        if (pages)
                (void)pthread_mutex_lock(&x->lock);
        if (slot->ticket == ticket)
                slot->done = r == 0;
        return r;
}

errint_t expired_invalidate(struct expired *x, uint64_t ino, int64_t offset, int64_t length) {
        (void)pthread_mutex_lock(&x->lock);
        errint_t r = invalidate(x, ino, offset, length);
        (void)pthread_mutex_unlock(&x->lock);
        return r;
}

void expired_answered(struct expired *x, uint64_t ino) {
        _Atomic uint64_t *remembered = &x->slots[ino % SLOTS].ino;
        if (atomic_load(remembered) == ino) /* the exchange fails if another inode takes the slot */
                (void)atomic_compare_exchange_strong(remembered, &ino, 0);
}
