/* history_evict.c: see history_evict.h. */
#include "history_evict.h"

#include "history_contents.h"

struct victim {
        const char *path;
        uint64_t id, ino;
        struct history_mark at;
        bool held; /* its path does not list it */
};

struct eviction {
        GArray *victims;
        GStringChunk *paths;
};

struct eviction *eviction_new(void) {
        struct eviction *e = NEW(struct eviction);

        e->victims = g_array_new(FALSE, FALSE, sizeof(struct victim));
        e->paths = g_string_chunk_new(16 * KIB);
        return e;
}

void eviction_free(struct eviction *e) {
        if (!e)
                return;
        g_array_unref(e->victims);
        g_string_chunk_free(e->paths);
        free(e);
}

void eviction_add(struct eviction *e, const struct history_row *row) {
        const struct victim v = {.path = g_string_chunk_insert(e->paths, row->label.path),
                                 .id = row->id,
                                 .ino = row->version.was.ino,
                                 .at = row->version.at};

        g_array_append_val(e->victims, v);
}

static struct victim *victim_at(const struct eviction *e, guint i) {
        return &g_array_index(e->victims, struct victim, i);
}

static gint by_path_and_id(gconstpointer a, gconstpointer b) {
        const struct victim *x = a, *y = b;
        const int order = strcmp(x->path, y->path);

        if (order != 0)
                return order;
        return (x->id > y->id) - (x->id < y->id);
}

static errint_t detach_from_path(struct pruning *p, struct victim *victims, size_t n) {
        struct history_entry *x = &p->entry;
        const char *path = victims[0].path;
        size_t count = 0, at = 0;
        errint_t r = path[0] ? history_db_get_entry(p->home, path, x) : -ENOENT;

        if (r == -ENOENT)
                x->n = 0;
        else if (r < 0)
                return r;
        for (struct victim *v = victims; v < victims + n; v++) {
                while (at < x->n && x->refs[at].id < v->id)
                        at++;
                v->held = at == x->n || x->refs[at].id != v->id;
                if (v->held) {
                        g_array_append_val(p->unneeded, v->ino);
                } else {
                        count = at + 1;
                        x->floor = v->at;
                }
        }
        if (count == 0)
                return 0;
        prune_refs(p, x, 0, count);
        if (x->n == 0 && position_cmp(x->floor.pos, p->meta.span.begin.pos) <= 0)
                return prune_remove(p, path);
        return prune_put(p, path);
}

errint_t eviction_detach(struct eviction *e, struct pruning *p) {
        errint_t r = 0;

        g_array_sort(e->victims, by_path_and_id);
        for (guint from = 0, to = 0; r == 0 && from < e->victims->len; from = to) {
                while (to < e->victims->len &&
                       strcmp(victim_at(e, to)->path, victim_at(e, from)->path) == 0)
                        to++;
                r = detach_from_path(p, victim_at(e, from), to - from);
        }
        return r;
}

/* A version that is still there was in no row at all, so the row of its path is lost. */
static errint_t check_gone(struct pruning *p, uint64_t id) {
        CLEANUP(history_row_done) struct history_row row = {0};
        errint_t r = history_rows_get(&p->rows, id, &row);

        if (r == 0)
                return -EBADMSG;
        return r == -ENOENT ? 0 : r;
}

errint_t eviction_run(struct eviction *e, struct pruning *p) {
        for (guint i = 0; i < e->victims->len; i++)
                g_array_append_val(p->evicted, victim_at(e, i)->id);
        errint_t r = eviction_detach(e, p);
        if (r == 0)
                r = contents_flush(p);
        g_array_set_size(p->evicted, 0);
        for (guint i = 0; r == 0 && i < e->victims->len; i++)
                if (victim_at(e, i)->held)
                        r = check_gone(p, victim_at(e, i)->id);
        return r;
}
