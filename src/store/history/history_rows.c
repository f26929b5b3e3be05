/* history_rows.c: see history_rows.h. */
#include "history_rows.h"

/* Before compression. Reading or deleting one record decodes its whole block. */
static const size_t block_bytes[] = {[HISTORY_VERSIONS] = 8 * KIB, [HISTORY_PLACES] = 2 * KIB};
#define OWN_CACHE_BYTES    (256 * KIB)
#define SHARED_CACHE_BYTES (24 * MIB) /* about 150,000 versions */
#define GALLOP_FIRST       64u        /* ids; about a block */
#define GALLOP_GROWTH      8u
#define OUTLINES           16381u /* a prime, as the ids of a path often have equal distances */
#define INDEX_BYTES        16u    /* of a version in the rows that name it */

void history_row_done(struct history_row *row) {
        free(row->place.extents);
        free(row->memory);
        *row = (struct history_row){0};
}

static uint64_t version_bytes(const struct history_place *place, size_t record_len) {
        return INDEX_BYTES * (1 + 2 * place->n_extents) + record_len + place->stored_len;
}

struct history_ref history_row_ref(const struct history_row *row) {
        return (struct history_ref){.id = row->id,
                                    .bytes = version_bytes(&row->place, row->record_len)};
}

/* The path stands for its row and for the label. */
struct history_queue history_row_usage(const struct history_row *row) {
        struct history_queue one = {.key = row->label.queue, .oldest = row->id};

        one.bytes = version_bytes(&row->place, row->record_len) + strlen(row->label.path);
        if (row->place.n_extents > 0)
                one.extent_bytes = row->place.stored_len;
        return one;
}

gint history_by_id(gconstpointer a, gconstpointer b) {
        uint64_t x = *(const uint64_t *)a, y = *(const uint64_t *)b;
        return x < y ? -1 : x > y;
}

void history_rows_done(struct history_rows *r) {
        for (size_t i = 0; i < ARRAY_LEN(r->tables); i++) {
                history_cache_clear(&r->tables[i].cache);
                history_block_done(&r->tables[i].added);
                g_clear_pointer(&r->tables[i].deleted, g_array_unref);
        }
        g_clear_pointer(&r->released, g_array_unref);
        g_clear_pointer(&r->rewritten, g_array_unref);
        g_clear_pointer(&r->replacements, g_hash_table_unref);
        g_clear_pointer(&r->unindexed, g_array_unref);
        g_clear_pointer(&r->noted, g_array_unref);
        free(steal_pointer(&r->outlines));
        enc_done(&r->scratch);
}

/* --- reading */

static errint_t read_block(struct history_rows *r, enum history_table table, uint64_t id) {
        struct history_pending_table *t = &r->tables[table];
        struct history_cache *cache = r->shared ? &r->shared[table] : &t->cache;
        CLEANUP(history_block_done) struct history_block b = {};

        t->read = history_cache_find(cache, id);
        if (t->read)
                return 0;
        r->effort += EFFORT_BLOCK;
        const errint_t error = history_db_next_block(r->home, table, id, &b);
        if (error < 0)
                return error;
        t->read =
                history_cache_add(cache, id, &b, r->shared ? SHARED_CACHE_BYTES : OWN_CACHE_BYTES);
        return 0;
}

/* The first record from `id` on. It is in the table's `read` block. */
static errint_t find(struct history_rows *r, enum history_table table, uint64_t id,
                     const struct history_item **ret) {
        r->effort += EFFORT_ROW;
        const errint_t error = read_block(r, table, id);
        if (error < 0)
                return error;
        const struct history_block *b = r->tables[table].read;
        size_t low = 0, high = b->n - 1;
        while (low < high) {
                size_t middle = low + (high - low) / 2;
                if (b->items[middle].id < id)
                        low = middle + 1;
                else
                        high = middle;
        }
        *ret = &b->items[low];
        return 0;
}

static errint_t get_place(struct history_rows *r, uint64_t id, struct history_place *ret) {
        const struct history_item *item = NULL;
        errint_t error = find(r, HISTORY_PLACES, id, &item);

        if (error < 0 || item->id != id)
                return error < 0 && error != -ENOENT ? error : -EBADMSG;
        return history_place_decode(r->tables[HISTORY_PLACES].read->records.data + item->record_at,
                                    item->record_len, ret);
}

errint_t history_rows_next(struct history_rows *r, uint64_t after, struct history_row *ret) {
        CLEANUP(history_row_done) struct history_row row = {0};
        const struct history_item *item = NULL;
        errint_t error = find(r, HISTORY_VERSIONS, after + 1, &item);

        if (error < 0)
                return error;
        const struct history_block *b = r->tables[HISTORY_VERSIONS].read;
        row.label = history_item_label(b, item);
        const size_t path_at = item->record_len + item->inlined_len;
        const size_t path_size = strlen(row.label.path) + 1;
        uint8_t *memory = xmalloc(path_at + path_size);
        row.label.path = memcpy(memory + path_at, row.label.path, path_size);
        memcpy(memory, b->records.data + item->record_at, item->record_len);
        if (item->inlined_len > 0)
                row.inlined = memcpy(memory + item->record_len, b->contents.data + item->inlined_at,
                                     item->inlined_len);
        row.id = item->id;
        row.record_len = item->record_len;
        row.memory = memory;
        error = history_record_decode(memory, item->record_len, row.inlined, item->inlined_len,
                                      &row.version, &row.place);
        if (error == 0 && row.place.kind != CONTENT_NONE && !row.inlined)
                error = get_place(r, row.id, &row.place);
        if (error < 0)
                return error;
        *ret = row;
        memset(&row, 0, sizeof(row)); /* moved */
        return 0;
}

errint_t history_rows_get(struct history_rows *r, uint64_t id, struct history_row *ret) {
        errint_t error = history_rows_next(r, id - 1, ret);

        if (error < 0 || ret->id == id)
                return error;
        history_row_done(ret);
        return -ENOENT;
}

errint_t history_rows_next_label(struct history_rows *r, uint64_t after, uint64_t *ret_id,
                                 struct history_label *ret) {
        const struct history_item *item = NULL;
        errint_t error = find(r, HISTORY_VERSIONS, after + 1, &item);

        if (error < 0)
                return error;
        *ret_id = item->id;
        *ret = history_item_label(r->tables[HISTORY_VERSIONS].read, item);
        return 0;
}

/* The rest of the block is likely to belong to the next paths. */
errint_t history_rows_outline(struct history_rows *r, uint64_t id, struct history_outline *ret) {
        const struct history_item *item = NULL;

        r->outlines = r->outlines ?: xcalloc(OUTLINES, sizeof(*r->outlines));
        errint_t error =
                r->outlines[id % OUTLINES].id == id ? 0 : find(r, HISTORY_VERSIONS, id, &item);
        const struct history_block *b = r->tables[HISTORY_VERSIONS].read;
        for (size_t i = item ? b->n : 0; i > 0 && &b->items[i - 1] >= item; i--) {
                const struct history_item *x = &b->items[i - 1];
                struct dec d;
                dec_init(&d, b->records.data + x->record_at, x->record_len);
                const struct history_version v = history_version_decode(&d);
                r->outlines[x->id % OUTLINES] = (struct history_outline){
                        x->id,           timeline_ns(v.at.time),          (uint16_t)v.what,
                        v.was.mode != 0, v.was.size + x->inlined_len > 0, history_author(&v)};
        }
        if (error < 0 || r->outlines[id % OUTLINES].id != id)
                return error ?: -ENOENT;
        *ret = r->outlines[id % OUTLINES];
        return 0;
}

/* Among the ids from `low` to below `high`. Sets the results only if it finds one. */
static errint_t bisect(struct history_rows *r, uint64_t low, uint64_t high,
                       const struct history_moment *m, uint64_t *ret_id, struct history_mark *ret) {
        while (low < high) {
                CLEANUP(history_row_done) struct history_row row = {0};
                uint64_t middle = low + (high - low) / 2;
                errint_t error = history_rows_next(r, middle - 1, &row);
                if (error < 0 && error != -ENOENT)
                        return error;
                if (error < 0 || !history_moment_includes(m, row.version.at)) {
                        high = middle;
                        continue;
                }
                *ret_id = row.id;
                *ret = row.version.at;
                low = row.id + 1;
        }
        return 0;
}

errint_t history_rows_find_time(struct history_rows *r, uint64_t end_id,
                                const struct history_moment *m, uint64_t *ret_id,
                                struct history_mark *ret) {
        *ret_id = 0;
        return bisect(r, 1, end_id, m, ret_id, ret);
}

errint_t history_rows_find_position(struct history_rows *r, uint64_t end_id, struct position pos,
                                    uint64_t *ret_id) {
        const struct history_moment m = {.after = pos};
        struct history_mark mark;
        uint64_t high = end_id;

        *ret_id = 0;
        for (uint64_t step = GALLOP_FIRST; step < high / GALLOP_GROWTH; step *= GALLOP_GROWTH) {
                const uint64_t probe = high - step;
                const errint_t error = bisect(r, probe, probe + 1, &m, ret_id, &mark);
                if (error < 0)
                        return error;
                if (*ret_id != 0)
                        return bisect(r, *ret_id + 1, high, &m, ret_id, &mark);
                high = probe;
        }
        return bisect(r, 1, high, &m, ret_id, &mark);
}

static errint_t list_ids(struct home *home, const struct history_selection *which, void *ctx,
                         GStringChunk *paths, GArray *ids) {
        const char *directory = which->directory;
        cleanup_free struct history_entry *x = xmalloc(sizeof(*x));
        g_autofree char *prefix = g_strconcat(directory ?: "", directory ? "/" : "", NULL);
        const size_t len = strlen(prefix);
        char path[LIMIT_PATH + 1];
        uint64_t rows = 0;
        errint_t r = 0;

        (void)g_strlcpy(path, prefix, sizeof(path));
        while ((r = history_db_next_entry(home, path, path, x)) == 0 &&
               strncmp(path, prefix, len) == 0) {
                rows++;
                if (which->most > 0 && rows + ids->len > which->most)
                        return -E2BIG;
                char *slash = directory ? strchr(path + len, '/') : NULL;
                if (slash && slash[1] != '\0' && slash[1] != '\xff')
                        memcpy(slash, "/\xff", 3); /* skips most of the subdirectory */
                if (slash || (which->wants && !which->wants(ctx, path, x)))
                        continue;
                struct named_id named = {.path = g_string_chunk_insert(paths, path)};
                for (size_t i = 0; i < x->n; i++) {
                        named.id = x->refs[i].id;
                        g_array_append_val(ids, named);
                }
        }
        return r == -ENOENT ? 0 : r;
}

/* In the order of ids, each block is decoded once. */
errint_t history_rows_each(struct history_rows *r, const struct history_selection *which,
                           history_row_fn fn, void *ctx) {
        g_autoptr(GStringChunk) paths = g_string_chunk_new(64 * KIB);
        g_autoptr(GArray) ids = g_array_new(FALSE, FALSE, sizeof(struct named_id));
        errint_t error = list_ids(r->home, which, ctx, paths, ids);

        g_array_sort(ids, history_by_id);
        for (guint i = 0; error == 0 && i < ids->len; i++) {
                CLEANUP(history_row_done) struct history_row row = {0};
                const struct named_id *named = &g_array_index(ids, struct named_id, i);
                error = history_rows_get(r, named->id, &row);
                if (error == 0)
                        fn(ctx, named->path, &row);
        }
        return error == -ENOENT ? -EBADMSG : error;
}

/* --- writing */

/* Empties the block. */
static errint_t write_block(struct history_rows *r, enum history_table table,
                            struct history_block *block) {
        errint_t error = block->n > 0 ? history_db_put_block(r->home, table, block) : 0;

        if (block->n > 0)
                r->effort += EFFORT_BLOCK;
        history_block_done(block);
        return error;
}

static struct enc *begin_record(struct history_rows *r) {
        r->scratch.max = HISTORY_VALUE_MAX;
        enc_reset(&r->scratch);
        return &r->scratch;
}

static void label_last(struct history_block *b, struct history_label label) {
        history_item_set_label(b, &b->items[b->n - 1], label);
}

static errint_t add_record(struct history_rows *r, enum history_table table, uint64_t id,
                           struct history_label label, const void *inlined, size_t inlined_len) {
        struct history_block *b = &r->tables[table].added;

        if (r->scratch.err < 0)
                return r->scratch.err;
        history_block_add(b, id, r->scratch.data, r->scratch.len, inlined, inlined_len);
        label_last(b, label);
        return b->records.len + b->contents.len >= block_bytes[table] ? write_block(r, table, b)
                                                                      : 0;
}

struct index_key {
        uint64_t ino, id;
};

/* In the order of inodes, each page of the index is visited once. */
static errint_t write_index(struct history_rows *r) {
        g_autoptr(GArray) keys = g_steal_pointer(&r->unindexed);
        errint_t error = 0;

        if (!keys)
                return 0;
        g_array_sort(keys, history_by_id); /* stable */
        for (guint i = 0; error == 0 && i < keys->len; i++) {
                const struct index_key *key = &g_array_index(keys, struct index_key, i);
                error = history_db_put_content(r->home, key->ino, key->id);
        }
        return error;
}

errint_t history_rows_add(struct history_rows *r, const struct history_new_row *row,
                          uint64_t *ret_bytes) {
        const struct history_place *place = &row->place;

        history_record_encode(row->version, place, begin_record(r));
        *ret_bytes = version_bytes(place, r->scratch.len);
        const struct history_row added = {
                .id = row->id, .place = *place, .label = row->label, .record_len = r->scratch.len};
        history_usage_add(r->usage, history_row_usage(&added));
        errint_t error = add_record(r, HISTORY_VERSIONS, row->id, row->label, row->inlined,
                                    row->inlined ? place->stored_len : 0);
        if (error == 0 && place->n_extents > 0) {
                history_place_encode(place, begin_record(r));
                error = add_record(r, HISTORY_PLACES, row->id, (struct history_label){0}, NULL, 0);
        }
        if (error < 0 || !history_place_is_indexed(place))
                return error;
        if (!r->unindexed)
                r->unindexed = g_array_new(FALSE, FALSE, sizeof(struct index_key));
        g_array_append_vals(r->unindexed, &(struct index_key){row->ino, row->id}, 1);
        return 0;
}

static void add_id(GArray **ids, uint64_t id) {
        if (!*ids)
                *ids = g_array_new(FALSE, FALSE, sizeof(id));
        g_array_append_val(*ids, id);
}

void history_rows_delete(struct history_rows *r, uint64_t id) {
        add_id(&r->released, id);
}

static errint_t delete_content(struct history_rows *r, const struct history_row *row,
                               GArray *freed) {
        if (!history_place_is_indexed(&row->place))
                return 0;
        if (row->place.n_extents > 0)
                add_id(&r->tables[HISTORY_PLACES].deleted, row->id);
        g_array_append_vals(freed, row->place.extents, (guint)row->place.n_extents);
        return history_db_delete_content(r->home, row->version.was.ino, row->id);
}

void history_rows_note_position(struct history_rows *r, struct position pos) {
        if (!r->noted)
                r->noted = g_array_new(FALSE, FALSE, sizeof(pos));
        const guint n = r->noted->len;
        if (n == 0 || position_cmp(g_array_index(r->noted, struct position, n - 1), pos) != 0)
                g_array_append_val(r->noted, pos);
}

errint_t history_rows_remove(struct history_rows *r, const struct history_row *row, GArray *freed) {
        history_rows_note_position(r, row->version.at.pos);
        add_id(&r->tables[HISTORY_VERSIONS].deleted, row->id);
        history_usage_subtract(r->usage, history_row_usage(row));
        return delete_content(r, row, freed);
}

struct row_replacement {
        uint64_t id;
        size_t record_len, inlined_len;
        struct queue_key queue;
        size_t size;
        uint8_t bytes[] COUNTED_BY(size); /* both, and the path */
};

/* r->scratch has the row's record. */
static errint_t add_replacement(struct history_rows *r, const struct history_row *row) {
        const size_t inlined_len = row->inlined ? row->place.stored_len : 0;

        if (row->inlined)
                enc_raw(&r->scratch, row->inlined, inlined_len);
        enc_raw(&r->scratch, row->label.path, strlen(row->label.path) + 1);
        if (r->scratch.err < 0)
                return r->scratch.err;
        struct row_replacement *x = xmalloc(sizeof(*x) + r->scratch.len);
        *x = (struct row_replacement){row->id, row->record_len, inlined_len, row->label.queue,
                                      r->scratch.len};
        memcpy(x->bytes, r->scratch.data, r->scratch.len);
        if (!r->replacements)
                r->replacements = g_hash_table_new_full(g_int64_hash, g_int64_equal, free, NULL);
        (void)g_hash_table_add(r->replacements, x);
        add_id(&r->rewritten, row->id);
        return 0;
}

errint_t history_rows_set_label(struct history_rows *r, const struct history_row *row) {
        enc_raw(begin_record(r), row->memory, row->record_len);
        return add_replacement(r, row);
}

errint_t history_rows_replace(struct history_rows *r, const struct history_row *row,
                              struct history_row *next, GArray *freed) {
        CLEANUP(enc_done) struct enc e;
        struct dec d;

        enc_init(&e, HISTORY_VALUE_MAX);
        history_version_encode(&next->version, &e);
        if (e.err < 0)
                return e.err;
        dec_init(&d, e.data, e.len);
        history_record_encode(d, &next->place, begin_record(r));
        next->id = row->id;
        next->label = row->label;
        next->record_len = r->scratch.len;
        errint_t error = add_replacement(r, next);
        if (error < 0)
                return error;
        history_usage_add(r->usage, history_row_usage(next));
        history_usage_subtract(r->usage, history_row_usage(row));
        if (next->place.n_extents > 0)
                return 0;
        error = delete_content(r, row, freed);
        if (error < 0 || !history_place_is_indexed(&next->place))
                return error;
        return history_db_put_content(r->home, row->version.was.ino, row->id);
}

/* The digest of a short secret would give it away, so the id takes its place. */
errint_t history_rows_strip(struct history_rows *r, const struct history_row *row, GArray *freed) {
        struct history_row next = {.version = row->version};

        next.version.was.check = row->id;
        return history_rows_replace(r, row, &next, freed);
}

/* Rewrites the block of ids[*at] without the ids that it has, or with their replacements, and
 * advances *at past them. */
static errint_t delete_from_block(struct history_rows *r, enum history_table table,
                                  const GArray *ids, guint *at, bool replace) {
        CLEANUP(history_block_done) struct history_block rest = {0};
        const struct history_item *x = NULL;
        const uint64_t *id = (const void *)ids->data;
        errint_t error = find(r, table, id[*at], &x);

        if (error < 0 || x->id != id[*at])
                return error < 0 && error != -ENOENT ? error : -EBADMSG;
        const struct history_block *b = r->tables[table].read;
        for (x = b->items; x < b->items + b->n; x++) {
                if (*at == ids->len || id[*at] != x->id) {
                        history_block_add(&rest, x->id, b->records.data + x->record_at,
                                          x->record_len,
                                          x->inlined_len ? b->contents.data + x->inlined_at : NULL,
                                          x->inlined_len);
                        label_last(&rest, history_item_label(b, x));
                        continue;
                }
                ++*at;
                if (!replace)
                        continue;
                const struct row_replacement *next = g_hash_table_lookup(r->replacements, &x->id);
                history_block_add(&rest, x->id, next->bytes, next->record_len,
                                  next->bytes + next->record_len, next->inlined_len);
                const char *path = (const char *)next->bytes + next->record_len + next->inlined_len;
                label_last(&rest, (struct history_label){next->queue, path});
                (void)g_hash_table_remove(r->replacements, &x->id);
        }
        error = history_db_delete_block(r->home, table, history_block_key(b));
        history_cache_clear(&r->tables[table].cache);
        return error < 0 ? error : write_block(r, table, &rest);
}

static errint_t delete_all(struct history_rows *r, enum history_table table, bool replace) {
        GArray **list = replace ? &r->rewritten : &r->tables[table].deleted;
        g_autoptr(GArray) ids = g_steal_pointer(list);
        errint_t error = 0;

        if (ids)
                g_array_sort(ids, history_by_id);
        for (guint at = 0; error == 0 && ids && at < ids->len;)
                error = delete_from_block(r, table, ids, &at, replace);
        return error;
}

errint_t history_rows_flush(struct history_rows *r) {
        errint_t error = write_block(r, HISTORY_VERSIONS, &r->tables[HISTORY_VERSIONS].added);

        free(steal_pointer(&r->outlines));
        if (error == 0)
                error = write_block(r, HISTORY_PLACES, &r->tables[HISTORY_PLACES].added);
        if (error == 0)
                error = write_index(r);
        if (error == 0)
                error = delete_all(r, HISTORY_VERSIONS, true);
        if (error == 0)
                error = delete_all(r, HISTORY_VERSIONS, false);
        return error < 0 ? error : delete_all(r, HISTORY_PLACES, false);
}
