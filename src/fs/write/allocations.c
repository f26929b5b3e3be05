/* allocations.c: see allocations.h. */
#include "allocations.h"

#include "base/hold.h"
#include "fs/handover.h"
#include "internal.h"
#include "lock/ranges.h"

constexpr uint64_t STAT_BLOCK = 512;

constexpr guint RANGES_MAX = 64; /* of one file */

struct allocations {
        _Atomic bool any; /* spares stat(2) the lock */
        pthread_mutex_t lock;
        GHashTable *by_ino; /* of ranges.h; protected by lock */
};

struct allocations *allocations_new(void) {
        struct allocations *all = NEW(struct allocations);

        (void)pthread_mutex_init(&all->lock, nullptr);
        all->by_ino = g_hash_table_new_full(g_int64_hash, g_int64_equal, g_free,
                                            (GDestroyNotify)g_array_unref);
        return all;
}

void allocations_free(struct allocations *all) {
        g_hash_table_destroy(all->by_ino);
        (void)pthread_mutex_destroy(&all->lock);
        free(all);
}

/* The lock is held. */
static GArray *ranges_of(struct allocations *all, uint64_t ino) {
        GArray *ranges = g_hash_table_lookup(all->by_ino, &ino);

        if (ranges)
                return ranges;
        ranges = g_array_new(false, false, sizeof(struct range));
        (void)g_hash_table_insert(all->by_ino, g_memdup2(&ino, sizeof(ino)), ranges);
        all->any = true;
        return ranges;
}

static struct range cover_of(const GArray *ranges) {
        struct range cover = range_at(ranges, 0);

        for (guint i = 1; i < ranges->len; i++) {
                cover.start = MIN_OF(cover.start, range_at(ranges, i).start);
                cover.end = MAX_OF(cover.end, range_at(ranges, i).end);
        }
        return cover;
}

static void limit(GArray *ranges) {
        if (ranges->len > RANGES_MAX)
                ranges_insert(ranges, cover_of(ranges));
}

void allocations_add(struct allocations *all, uint64_t ino, uint64_t offset, uint64_t length) {
        HOLD(&all->lock);
        GArray *ranges = ranges_of(all, ino);

        ranges_insert(ranges, (struct range){.start = offset, .end = offset + length - 1});
        limit(ranges);
}

void allocations_cut(struct allocations *all, uint64_t ino, uint64_t offset, uint64_t length) {
        if (!all->any || length == 0)
                return;
        HOLD(&all->lock);
        GArray *ranges = g_hash_table_lookup(all->by_ino, &ino);
        if (!ranges)
                return;
        ranges_subtract(ranges, (struct range){.start = offset, .end = offset + length - 1});
        limit(ranges);
        if (ranges->len == 0)
                (void)g_hash_table_remove(all->by_ino, &ino);
        all->any = g_hash_table_size(all->by_ino) > 0;
}

/* No change announces the end of a file that had no name when it was allocated. */
void allocations_forgotten(struct fs *fs, uint64_t ino) {
        if (fs->allocations->any && !fs_is_linked(fs, ino))
                allocations_cut(fs->allocations, ino, 0, INT64_MAX);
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
                        allocations_cut(all, c->ino, 0, INT64_MAX);
        }
}

void allocations_show(struct allocations *all, struct attr *a) {
        if (!all->any)
                return;
        HOLD(&all->lock);
        const GArray *ranges = g_hash_table_lookup(all->by_ino, &a->ino);
        uint64_t bytes = 0;
        for (guint i = 0; ranges && i < ranges->len; i++)
                bytes += range_at(ranges, i).end - range_at(ranges, i).start + 1;
        a->blocks = MAX_OF(a->blocks, (bytes + STAT_BLOCK - 1) / STAT_BLOCK);
}

static void save_file(gpointer ino, gpointer ranges, gpointer e) {
        enc_varint(e, *(const uint64_t *)ino);
        ranges_save(ranges, e);
}

void fs_save_allocations(struct fs *fs, struct enc *e) {
        g_hash_table_foreach(fs->allocations->by_ino, save_file, e);
}

void fs_load_allocations(struct fs *fs, struct dec *d) {
        HOLD(&fs->allocations->lock);

        while (!d->err && dec_left(d) > 0)
                ranges_load(ranges_of(fs->allocations, dec_varint(d)), d);
}
