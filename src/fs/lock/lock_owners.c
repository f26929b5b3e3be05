/* lock_owners.c: see lock_request.h. */
#include "lock_request.h"

#include "base/log.h"

static struct handle_owner *owner_find(struct handle *h, uint64_t owner, bool flock) {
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

void owners_update_lost(struct handle *h) {
        bool lost = false;
        for (size_t i = 0; i < h->n_owners; i++)
                lost = lost || h->owners[i].state == OWNER_LOST;
        atomic_store(&h->locks_lost, lost);
}

void owner_remove(struct handle *h, uint64_t owner, bool flock) {
        struct fs *fs = h->node->fs;
        (void)pthread_mutex_lock(&fs->handles_lock);
        struct handle_owner *o = owner_find(h, owner, flock);
        if (o) {
                *o = h->owners[--h->n_owners];
                (void)atomic_fetch_sub(&fs->n_owners, 1);
                owners_update_lost(h);
        }
        (void)pthread_mutex_unlock(&fs->handles_lock);
}

bool owner_known(struct fs *fs, uint64_t ino, uint64_t owner, bool flock) {
        (void)pthread_mutex_lock(&fs->handles_lock);
        struct handle *h = fs->handles;
        while (h && (h->node->ino != ino || !owner_find(h, owner, flock)))
                h = h->next;
        (void)pthread_mutex_unlock(&fs->handles_lock);
        return h != NULL;
}

void owner_mark(struct fs *fs, uint64_t ino, uint64_t owner, bool flock, enum owner_state state) {
        unsigned lost = 0;
        (void)pthread_mutex_lock(&fs->handles_lock);
        for (struct handle *h = fs->handles; h; h = h->next) {
                struct handle_owner *o = h->node->ino == ino ? owner_find(h, owner, flock) : NULL;
                if (!o || (state == OWNER_LOST && o->state != OWNER_HELD))
                        continue;
                o->state = state;
                lost += state == OWNER_LOST;
                owners_update_lost(h);
        }
        (void)pthread_mutex_unlock(&fs->handles_lock);
        if (lost > 0)
                log_warning(
                        "a lock on inode %llu was lost while this node was not in the cluster: writing to the open file is refused",
                        (unsigned long long)ino);
}
