/* lock_owners.c: see lock_request.h. */
#include "lock_request.h"

struct handle_owner *owner_find(const struct handle *h, uint64_t owner, bool flock) {
        for (size_t i = 0; i < h->n_owners; i++)
                if (h->owners[i].owner == owner && h->owners[i].flock == flock)
                        return &h->owners[i];
        return NULL;
}

void owner_add(struct handle *h, uint64_t owner, bool flock) {
        struct fs *fs = h->node->fs;
        (void)pthread_mutex_lock(&fs->handles_lock);
        if (!owner_find(h, owner, flock)) {
                h->owners = xrealloc(h->owners, (h->n_owners + 1) * sizeof(*h->owners));
                h->owners[h->n_owners++] = (struct handle_owner){.owner = owner, .flock = flock};
                (void)atomic_fetch_add(&fs->n_owners, 1);
        }
        (void)pthread_mutex_unlock(&fs->handles_lock);
}

bool owner_remove(struct handle *h, uint64_t owner, bool flock) {
        struct fs *fs = h->node->fs;
        (void)pthread_mutex_lock(&fs->handles_lock);
        struct handle_owner *o = owner_find(h, owner, flock);
        if (o) {
                *o = h->owners[--h->n_owners];
                (void)atomic_fetch_sub(&fs->n_owners, 1);
        }
        (void)pthread_mutex_unlock(&fs->handles_lock);
        return o != NULL;
}
