/* chunk_cache.c: see chunk_cache.h. */
#include "chunk_cache.h"

#include "core/limits.h"

#include <assert.h>
#include <glib.h>
#include <string.h>

#define CACHE_BYTES (16 * MIB)
static_assert(CHUNK_MAX <= CACHE_BYTES, "the newest chunk is never evicted");

struct cached {
        struct repo_id id;
        GList link; /* in `order` */
        size_t len;
        uint8_t data[] COUNTED_BY(len);
};

struct chunk_cache {
        struct chunks *chunks;
        GHashTable *by_id;
        GQueue order; /* the least recently used first */
        size_t bytes;
};

struct chunk_cache *chunk_cache_new(struct chunks *c) {
        struct chunk_cache *cache = NEW(struct chunk_cache);
        cache->chunks = c;
        cache->by_id = g_hash_table_new_full(repo_id_hash, repo_id_equal, NULL, free);
        return cache;
}

void chunk_cache_free(struct chunk_cache *cache) {
        if (cache)
                g_hash_table_unref(cache->by_id);
        free(cache);
}

static struct cached *add(struct chunk_cache *cache, const struct repo_id *id,
                          const struct chunk *chunk) {
        while (cache->bytes + chunk->len > CACHE_BYTES) {
                struct cached *oldest = g_queue_pop_head_link(&cache->order)->data;
                cache->bytes -= oldest->len;
                (void)g_hash_table_remove(cache->by_id, &oldest->id);
        }
        struct cached *c = xmalloc(sizeof(*c) + chunk->len);
        c->id = *id;
        c->link = (GList){.data = c};
        c->len = chunk->len;
        memcpy(c->data, chunk->data, chunk->len);
        cache->bytes += c->len;
        (void)g_hash_table_insert(cache->by_id, &c->id, c);
        return c;
}

bool chunk_cache_get(struct chunk_cache *cache, const struct repo_id *id, struct chunk *ret) {
        struct cached *c = g_hash_table_lookup(cache->by_id, id);
        struct chunk chunk;
        if (c)
                g_queue_unlink(&cache->order, &c->link);
        else if (!chunks_fault(cache->chunks, id) && chunks_get(cache->chunks, id, &chunk))
                c = add(cache, id, &chunk);
        else
                return false;
        g_queue_push_tail_link(&cache->order, &c->link);
        *ret = (struct chunk){.data = c->data, .len = c->len};
        return true;
}
