/* history_segments.c: see history_segments.h. */
#include "history_segment.h"

#include "history_sql.h"

struct segments {
        GPtrArray *all; /* struct segment, by number */
        bool is_stale;
        bool last_is_closed;
        size_t capacity; /* see segments_expect */
        /* The last lookup, as a row is usually read before it is written: */
        char *sought;
        struct segment *found;
        /* The merge: the segments that may have a row above `merged_to`, as a heap by `bound`. */
        GPtrArray *heap;
        char *merged_to; /* NULL: it must begin anew */
};

static void segments_free(void *segments) {
        struct segments *x = segments;

        if (!x)
                return;
        g_ptr_array_unref(x->all);
        g_ptr_array_unref(x->heap);
        g_free(x->sought);
        g_free(x->merged_to);
        free(x);
}
DEFINE_FREEP(segments_free, struct segments)

/* SQLite calls it in the middle of a statement that fails, so it frees nothing. */
static void mark_stale(void *home) {
        struct segments *x = ((struct home *)home)->history_index;

        if (x)
                x->is_stale = true;
}

void segments_forget(struct home *h) {
        mark_stale(h);
}

bool segments_have_table(struct home *h) {
        QUERY(has, h, HAS_SEGMENTS);
        return fetch(&has) != -ENOENT;
}

static errint_t load(struct home *h, struct segments **ret) {
        struct segments *known = h->history_index;

        if (known && !known->is_stale) {
                *ret = known;
                return 0;
        }
        if (!h->db)
                return -EIO;
        CLEANUP(segments_freep) struct segments *x = NEW(struct segments);
        x->all = g_ptr_array_new_with_free_func(segment_free);
        x->heap = g_ptr_array_new();
        const bool has_table = segments_have_table(h);
        for (uint32_t number = 0; has_table && number <= SEGMENT_NUMBER_MAX;) {
                struct segment *s = nullptr;
                const errint_t r = segment_load(h, number, &s);
                if (r == -ENOENT)
                        break;
                if (r < 0)
                        return r;
                g_ptr_array_add(x->all, s);
                number = s->number + 1;
        }
        segments_free(known);
        (void)sqlite3_rollback_hook(h->db, mark_stale, h); /* there is no other */
        h->history_index_free = segments_free;
        h->history_index = *ret = steal_pointer(&x);
        return 0;
}

errint_t segments_exist(struct home *h, bool *ret) {
        struct segments *x = nullptr;
        const errint_t r = load(h, &x);

        if (r == 0)
                *ret = x->all->len > 0;
        return r;
}

/* --- by path */

static bool spans(const struct segment *s, const char *path) {
        return strcmp(s->lowest, path) <= 0 && strcmp(path, s->highest) <= 0;
}

static errint_t search(struct home *h, const struct segments *x, const char *path,
                       struct segment **ret) {
        const struct segment_probe probe = segment_probe_of(path);

        for (guint i = 0; i < x->all->len; i++) {
                struct segment *s = x->all->pdata[i];
                if ((s->filter && !segment_may_have(s, &probe)) || !spans(s, path))
                        continue;
                errint_t r = segment_load_filter(h, s, 0);
                if (r == 0)
                        r = segment_may_have(s, &probe) ? segment_get(h, s, path, nullptr)
                                                        : -ENOENT;
                if (r == 0)
                        *ret = s;
                if (r != -ENOENT)
                        return r;
        }
        return -ENOENT;
}

/* Sets (*ret)->found. */
static errint_t locate(struct home *h, const char *path, struct segments **ret) {
        struct segments *x = nullptr;
        errint_t r = load(h, &x);

        if (r < 0)
                return r;
        if (x->all->len == 0)
                return -ENOENT;
        if (g_strcmp0(x->sought, path) != 0) {
                g_clear_pointer(&x->sought, g_free);
                x->found = nullptr;
                r = search(h, x, path, &x->found);
                if (r < 0 && r != -ENOENT)
                        return r;
                x->sought = g_strdup(path);
        }
        if (!x->found)
                return -ENOENT;
        *ret = x;
        return 0;
}

errint_t segments_find(struct home *h, const char *path, uint32_t *ret_number) {
        struct segments *x = nullptr;
        const errint_t r = locate(h, path, &x);

        if (r == 0)
                *ret_number = x->found->number;
        return r;
}

errint_t segments_get(struct home *h, const char *path, struct history_entry *ret) {
        struct segments *x = nullptr;
        const errint_t r = locate(h, path, &x);

        return r < 0 ? r : segment_get(h, x->found, path, ret);
}

errint_t segments_update(struct home *h, const char *path, const struct history_entry *entry) {
        struct segments *x = nullptr;
        const errint_t r = locate(h, path, &x);

        return r < 0 ? r : segment_put(h, x->found, path, entry, false);
}

errint_t segments_delete(struct home *h, const char *path) {
        struct segments *x = nullptr;
        errint_t r = locate(h, path, &x);

        if (r < 0)
                return r;
        struct segment *s = steal_pointer(&x->found);
        r = segment_delete(h, s, path);
        if (r < 0) {
                x->is_stale = true;
        } else if (s->rows == 0) {
                g_clear_pointer(&x->merged_to, g_free);
                (void)g_ptr_array_remove(x->all, s); /* it is there */
        }
        return r;
}

/* --- adding */

static struct segment *last_of(const struct segments *x) {
        return x->all->len > 0 ? x->all->pdata[x->all->len - 1] : nullptr;
}

errint_t segments_expect(struct home *h, size_t rows, size_t capacity) {
        struct segments *x = nullptr;
        errint_t r = load(h, &x);

        if (r < 0)
                return r;
        x->capacity = capacity;
        struct segment *last = last_of(x);
        if (!last)
                return home_exec(h, "CREATE TABLE IF NOT EXISTS history_segments"
                                    "(key BLOB PRIMARY KEY, data BLOB) WITHOUT ROWID");
        r = segment_load_filter(h, last, capacity);
        x->last_is_closed = last->rows + rows > capacity;
        return r;
}

errint_t segments_add(struct home *h, const char *path, const struct history_entry *entry) {
        struct segments *x = nullptr;
        errint_t r = load(h, &x);

        if (r < 0)
                return r;
        struct segment *s = last_of(x);
        if (!s || !s->filter || s->rows >= x->capacity || x->last_is_closed) {
                if (s && s->number == SEGMENT_NUMBER_MAX)
                        return -EOVERFLOW;
                s = segment_new(s ? s->number + 1 : 0, path);
                g_ptr_array_add(x->all, s);
                x->last_is_closed = false;
        }
        g_clear_pointer(&x->sought, g_free);
        g_clear_pointer(&x->merged_to, g_free);
        r = segment_put(h, s, path, entry, true);
        x->is_stale |= r < 0;
        return r;
}

/* --- in the order of paths */

static bool comes_first(const GPtrArray *heap, guint a, guint b) {
        const struct segment *s = heap->pdata[a], *other = heap->pdata[b];

        return strcmp(s->bound, other->bound) < 0;
}

static void sift_down(GPtrArray *heap, guint at) {
        for (guint child = 2 * at + 1; child < heap->len; at = child, child = 2 * at + 1) {
                if (child + 1 < heap->len && comes_first(heap, child + 1, child))
                        child++;
                if (!comes_first(heap, child, at))
                        return;
                void *parent = heap->pdata[at];
                heap->pdata[at] = heap->pdata[child];
                heap->pdata[child] = parent;
        }
}

static void set_bound(struct segment *s, const char *path, bool is_exact) {
        g_free(s->bound);
        s->bound = g_strdup(path);
        s->is_exact = is_exact;
}

/* It reads nothing, so a query of another directory pays little for the segments. */
static void begin_merge(struct segments *x, const char *cursor) {
        g_ptr_array_set_size(x->heap, 0);
        for (guint i = 0; i < x->all->len; i++) {
                struct segment *s = x->all->pdata[i];
                if (strcmp(s->highest, cursor) <= 0)
                        continue;
                set_bound(s, s->lowest, false);
                g_ptr_array_add(x->heap, s);
        }
        for (guint i = x->heap->len / 2; i-- > 0;)
                sift_down(x->heap, i);
}

errint_t segments_next(struct home *h, char cursor[LIMIT_PATH + 1], const char *limit,
                       struct history_entry *ret) {
        struct segments *x = nullptr;
        errint_t r = load(h, &x);

        if (r < 0 || x->all->len == 0)
                return r < 0 ? r : -ENOENT;
        if (!x->merged_to || strcmp(cursor, x->merged_to) < 0)
                begin_merge(x, cursor);
        g_free(x->merged_to);
        x->merged_to = g_strdup(cursor);
        while (x->heap->len > 0) {
                struct segment *s = x->heap->pdata[0];
                const struct segment_row *row = nullptr;
                if (limit && strcmp(s->bound, limit) >= 0)
                        break;
                const bool is_next = s->is_exact && strcmp(s->bound, cursor) > 0;
                r = segment_next(h, s, cursor, &row);
                if (r < 0 && r != -ENOENT)
                        return r;
                if (r == 0 && is_next) {
                        (void)g_strlcpy(cursor, row->path, LIMIT_PATH + 1); /* fits */
                        return history_entry_decode(row->key, row->value, row->len, ret);
                }
                if (r == 0)
                        set_bound(s, row->path, true);
                else
                        segment_end_pass(g_ptr_array_steal_index_fast(x->heap, 0));
                sift_down(x->heap, 0);
        }
        return -ENOENT;
}
