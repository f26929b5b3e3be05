/* lock_handover.c: lock requests that wait across a restart. The next daemon handles the kernel's
 * request again, and finds here under which number the cluster has already queued it. */
#include "lock_request.h"

struct resumed_wait {
        uint64_t unique, number;
};

bool locks_are_quiet(struct fs *fs) {
        (void)pthread_mutex_lock(&fs->locks_lock);
        const struct lock_request *q = fs->lock_requests;
        while (q && q->number != 0 && !q->in_flight && !q->interrupted)
                q = q->next;
        (void)pthread_mutex_unlock(&fs->locks_lock);
        return !q;
}

void locks_save(struct fs *fs, struct enc *e) {
        enc_u8(e, atomic_load(&fs->locks_doubt));
        for (const struct lock_request *q = fs->lock_requests; q; q = q->next) {
                if (q->number == 0)
                        continue;
                enc_varint(e, q->number);
                enc_u64(e, q->w.unique);
        }
        enc_varint(e, 0);
}

void locks_load(struct fs *fs, struct dec *d) {
        atomic_store(&fs->locks_doubt, dec_u8(d) != 0);
        fs->resumed_waits = g_hash_table_new_full(g_int64_hash, g_int64_equal, free, NULL);
        for (uint64_t number = dec_varint(d); number != 0; number = dec_varint(d)) {
                struct resumed_wait *w = NEW(struct resumed_wait);
                *w = (struct resumed_wait){.unique = dec_u64(d), .number = number};
                (void)g_hash_table_add(fs->resumed_waits, w);
        }
}

uint64_t locks_take_resumed(struct fs *fs, uint64_t unique) {
        (void)pthread_mutex_lock(&fs->locks_lock);
        const struct resumed_wait *w =
                fs->resumed_waits ? g_hash_table_lookup(fs->resumed_waits, &unique) : NULL;
        uint64_t number = w ? w->number : 0;
        if (w)
                (void)g_hash_table_remove(fs->resumed_waits, &unique);
        (void)pthread_mutex_unlock(&fs->locks_lock);
        return number;
}
