/* history_cache.c: see history_cache.h. */
#include "history_cache.h"

#define BLOCKS_MIN 16u /* however large they are */

struct cached_block {
        uint64_t from; /* no other block has an id between this and its key */
        struct history_block block;
};

static void cached_free(void *cached) {
        history_block_done(&((struct cached_block *)cached)->block);
        free(cached);
}

static size_t memory_of(const struct history_block *b) {
        return b->cap * sizeof(*b->items) + b->records.cap + b->contents.cap + b->paths.cap;
}

void history_cache_clear(struct history_cache *c) {
        g_clear_pointer(&c->blocks, g_ptr_array_unref);
        c->bytes = 0;
}

/* The index of the first block whose key is at least `id`. */
static guint lower_bound(const GPtrArray *blocks, uint64_t id) {
        guint low = 0, high = blocks->len;

        while (low < high) {
                const guint middle = low + (high - low) / 2;
                const struct cached_block *x = blocks->pdata[middle];
                if (history_block_key(&x->block) < id)
                        low = middle + 1;
                else
                        high = middle;
        }
        return low;
}

const struct history_block *history_cache_find(const struct history_cache *c, uint64_t id) {
        if (!c->blocks)
                return nullptr;
        const guint at = lower_bound(c->blocks, id);
        if (at == c->blocks->len)
                return nullptr;
        const struct cached_block *x = c->blocks->pdata[at];
        return x->from <= id ? &x->block : nullptr;
}

static void evict(struct history_cache *c, guint at) {
        const struct cached_block *x = c->blocks->pdata[at];

        c->bytes -= memory_of(&x->block);
        g_ptr_array_remove_index(c->blocks, at);
}

/* A listing goes round the same blocks for each path. If they do not all fit, evicting the least
 * recently used one would miss every time, so the victims are spread evenly instead. */
void history_cache_trim(struct history_cache *c, size_t bytes_max) {
        while (c->bytes > bytes_max && c->blocks->len > BLOCKS_MIN) {
                const uint32_t fraction = ++c->evictions * UINT32_C(0x9e3779b9); /* golden ratio */
                evict(c, (guint)((uint64_t)fraction * c->blocks->len >> 32));
        }
}

const struct history_block *history_cache_add(struct history_cache *c, uint64_t id,
                                              struct history_block *block, size_t bytes_max) {
        const uint64_t key = history_block_key(block);
        struct cached_block *x = NEW(struct cached_block);

        if (!c->blocks)
                c->blocks = g_ptr_array_new_with_free_func(cached_free);
        history_cache_trim(c, bytes_max);
        const guint at = lower_bound(c->blocks, key);
        const struct cached_block *next = at < c->blocks->len ? c->blocks->pdata[at] : nullptr;
        if (next && history_block_key(&next->block) == key)
                evict(c, at); /* it was found by a higher id */
        *x = (struct cached_block){MIN_OF(id, block->items[0].id), *block};
        *block = (struct history_block){};
        c->bytes += memory_of(&x->block);
        g_ptr_array_insert(c->blocks, (gint)at, x);
        return &x->block;
}
