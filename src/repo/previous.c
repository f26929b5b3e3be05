/* previous.c: see previous.h. It holds one chunk of inodes at a time. */
#include "previous.h"

#include "items.h"
#include "repo/ranking.h"

struct previous_inode {
        uint64_t ino, content_at, content_len;
        size_t item_at, item_len; /* in the index's entry */
};

struct previous {
        struct index *index;
        struct chunk_cache *cache;
        size_t loaded; /* the entry of SECTION_INODES that `known` is from */
        GArray *known;
};

static const struct backup *choose(GArray *backups, uint64_t tree) {
        cleanup_free size_t *places = backups_rank(backups);
        for (guint i = 0; i < backups->len; i++)
                if (backup_at(backups, places[i])->info.tree == tree)
                        return backup_at(backups, places[i]);
        return backups->len > 0 ? backup_at(backups, places[0]) : NULL;
}

struct previous *previous_open(struct chunks *c, uint64_t tree) {
        g_autoptr(GArray) backups = NULL;
        CLEANUP(index_freep) struct index *x = NULL;
        const struct backup *b =
                backups_list(chunks_repo(c), &backups) == 0 ? choose(backups, tree) : NULL;
        if (!b || backup_load(chunks_repo(c), b, &x) < 0 || x->sections[SECTION_INODES]->len == 0)
                return NULL;

        struct previous *p = NEW(struct previous);
        p->index = steal_pointer(&x);
        p->cache = chunk_cache_new(c);
        p->loaded = SIZE_MAX;
        p->known = g_array_new(FALSE, FALSE, sizeof(struct previous_inode));
        return p;
}

void previous_free(struct previous *p) {
        if (!p)
                return;
        index_free(p->index);
        chunk_cache_free(p->cache);
        g_array_unref(p->known);
        free(p);
}

struct chunk_cache *previous_cache(const struct previous *p) {
        return p->cache;
}

/* Up to `len` bytes from `at` in an entry of the index. */
static bool read_entry(struct previous *p, const struct index_chunk *c, uint64_t at, uint64_t len,
                       struct previous_bytes *ret) {
        struct chunk chunk;
        if (at >= c->len || !chunk_cache_get(p->cache, &c->id, &chunk) ||
            !index_chunk_fits(c, chunk.len))
                return false;
        *ret = (struct previous_bytes){.id = c->id,
                                       .chunk_len = chunk.len,
                                       .start = c->start + at,
                                       .data = chunk.data + c->start + at,
                                       .len = MIN_OF(len, c->len - at)};
        return true;
}

static void load(struct previous *p, size_t entry) {
        const struct index_chunk *c = index_chunk(p->index, SECTION_INODES, entry);
        g_autoptr(GArray) inodes = g_array_new(FALSE, FALSE, sizeof(struct snapshot_inode));
        struct previous_bytes all;

        p->loaded = entry;
        (void)g_array_set_size(p->known, 0);
        if (!read_entry(p, c, 0, c->len, &all) ||
            items_decode_inodes(all.data, all.len, c->offset, inodes) < 0)
                return;
        for (size_t i = 0, at = 0; i < inodes->len; i++) {
                const struct snapshot_inode *x = &g_array_index(inodes, struct snapshot_inode, i);
                size_t end = (size_t)(x->ranges.p - all.data) + dec_left(&x->ranges);
                struct previous_inode k = {x->image.attr.ino, x->content_at, x->content_len, at,
                                           end - at};
                (void)g_array_append_vals(p->known, &k, 1);
                at = end;
        }
}

static int compare_known(const void *key, const void *element) {
        uint64_t a = *(const uint64_t *)key;
        uint64_t b = ((const struct previous_inode *)element)->ino;
        return a < b ? -1 : a > b;
}

bool previous_find(struct previous *p, enum index_section section, uint64_t ino, uint64_t offset,
                   struct previous_bytes *ret) {
        size_t entry = index_find(p->index, SECTION_INODES, ino);
        if (entry != p->loaded)
                load(p, entry);
        if (p->known->len == 0)
                return false;
        const struct previous_inode *k =
                bsearch(&ino, p->known->data, p->known->len, sizeof(*k), compare_known);
        if (!k)
                return false;
        if (section == SECTION_INODES)
                return read_entry(p, index_chunk(p->index, section, entry), k->item_at, k->item_len,
                                  ret);

        uint64_t at = k->content_at + offset;
        if (offset >= k->content_len || at >= index_content_end(&p->index->info))
                return false;
        const struct index_chunk *c =
                index_chunk(p->index, section, index_find(p->index, section, at));
        return read_entry(p, c, at - c->offset, k->content_len - offset, ret);
}
