/* allocations.c: see allocations.h. */
#include "allocations.h"

#include "base/hold.h"
#include "fs/handover.h"
#include "internal.h"

constexpr uint64_t STAT_BLOCK = 512;

struct allocated_range {
        uint64_t ino, start, end;
};

struct allocations {
        _Atomic bool any; /* spares stat(2) the lock */
        pthread_mutex_t lock;
        GHashTable *by_ino; /* protected by lock */
};

struct allocations *allocations_new(void) {
        struct allocations *all = NEW(struct allocations);

        (void)pthread_mutex_init(&all->lock, nullptr);
        all->by_ino = g_hash_table_new_full(g_int64_hash, g_int64_equal, nullptr, free);
        return all;
}

void allocations_free(struct allocations *all) {
        g_hash_table_destroy(all->by_ino);
        (void)pthread_mutex_destroy(&all->lock);
        free(all);
}

void allocations_add(struct allocations *all, uint64_t ino, uint64_t offset, uint64_t length) {
        HOLD(&all->lock);
        struct allocated_range *r = g_hash_table_lookup(all->by_ino, &ino);

        if (!r) {
                r = NEW(struct allocated_range);
                *r = (struct allocated_range){.ino = ino, .start = offset};
                (void)g_hash_table_insert(all->by_ino, &r->ino, r);
        }
        r->start = MIN_OF(r->start, offset);
        r->end = MAX_OF(r->end, offset + length);
        all->any = true;
}

void allocations_remove(struct allocations *all, uint64_t ino) {
        if (!all->any)
                return;
        HOLD(&all->lock);
        (void)g_hash_table_remove(all->by_ino, &ino);
        all->any = g_hash_table_size(all->by_ino) > 0;
}

/* No change announces the end of a file that had no name when it was allocated. */
void allocations_forgotten(struct fs *fs, uint64_t ino) {
        if (fs->allocations->any && !fs_is_linked(fs, ino))
                allocations_remove(fs->allocations, ino);
}

void allocations_clear(struct allocations *all) {
        HOLD(&all->lock);
        g_hash_table_remove_all(all->by_ino);
        all->any = false;
}

void allocations_changed(struct allocations *all, const struct change_set *changes, bool local) {
        for (size_t i = 0; i < changes->n && all->any; i++) {
                const struct change *c = &changes->items[i];
                if (c->kind == CHANGE_INODE_GONE || (c->kind == CHANGE_CONTENT && !local))
                        allocations_remove(all, c->ino);
        }
}

void allocations_show(struct allocations *all, struct attr *a) {
        if (!all->any)
                return;
        HOLD(&all->lock);
        const struct allocated_range *r = g_hash_table_lookup(all->by_ino, &a->ino);
        if (r)
                a->blocks = MAX_OF(a->blocks, (r->end - r->start + STAT_BLOCK - 1) / STAT_BLOCK);
}

void fs_save_allocations(struct fs *fs, struct enc *e) {
        g_autoptr(GList) ranges = g_hash_table_get_values(fs->allocations->by_ino);

        for (const GList *l = ranges; l; l = l->next) {
                const struct allocated_range *r = l->data;
                enc_varint(e, r->ino);
                enc_varint(e, r->start);
                enc_varint(e, r->end - r->start);
        }
}

void fs_load_allocations(struct fs *fs, struct dec *d) {
        while (!d->err && dec_left(d) > 0) {
                const uint64_t ino = dec_varint(d);
                const uint64_t offset = dec_varint(d);
                const uint64_t length = dec_varint(d);
                if (d->err || offset > INT64_MAX || length > INT64_MAX - offset)
                        dec_fail(d);
                else
                        allocations_add(fs->allocations, ino, offset, length);
        }
}
