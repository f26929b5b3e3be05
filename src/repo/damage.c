/* damage.c: see repo/damage.h. */
#include "repo/damage.h"

#include "base/compare.h"

struct damage_report {
        struct chunks *chunks;
        GPtrArray *list;
        GHashTable *by_chunk;
        const struct snapshot *snapshot; /* and the path in it that is being looked at */
        size_t path;
};

static void damage_free(void *p) {
        struct damage *d = p;
        g_ptr_array_unref(d->backups);
        g_tree_unref(d->paths);
        free(d);
}

static struct damage *damage_of(struct damage_report *r, const struct repo_id *id) {
        struct damage *d = g_hash_table_lookup(r->by_chunk, id);
        if (d || !chunks_fault(r->chunks, id))
                return d;
        d = NEW(struct damage);
        d->chunk = *id;
        d->backups = g_ptr_array_new();
        d->paths = g_tree_new_full(compare_string_keys, NULL, g_free, NULL);
        g_ptr_array_add(r->list, d);
        (void)g_hash_table_insert(r->by_chunk, &d->chunk, d);
        return d;
}

static void add_path(void *ctx, const struct repo_id *id) {
        struct damage_report *r = ctx;
        struct damage *d = damage_of(r, id);
        if (d)
                g_tree_insert(d->paths, snapshot_path_text(r->snapshot, r->path), NULL);
}

static bool add_backup(struct damage_report *r, const struct index *x, struct backup *b) {
        bool affected = false;
        for (size_t i = 0; index_nth(x, i); i++) {
                struct damage *d = damage_of(r, &index_nth(x, i)->id);
                if (d && !g_ptr_array_find(d->backups, b, NULL))
                        g_ptr_array_add(d->backups, b);
                affected = affected || d;
        }
        return affected;
}

static errint_t look_at(struct damage_report *r, struct backup *b) {
        CLEANUP(index_freep) struct index *x = NULL;
        CLEANUP(snapshot_freep) struct snapshot *s = NULL;
        errint_t error = backup_load(chunks_repo(r->chunks), b, &x);
        if (error < 0 || !add_backup(r, x, b))
                return error;
        error = snapshot_load(r->chunks, b, &s);
        if (error < 0)
                return error;
        (void)add_backup(r, x, b); /* loading may have found more */
        r->snapshot = s;
        for (r->path = 0; r->path < snapshot_paths(s); r->path++)
                snapshot_each_chunk(s, r->path, add_path, r);
        return 0;
}

errint_t damage_report(struct chunks *c, GArray *backups, GPtrArray **ret) {
        g_autoptr(GPtrArray) list = g_ptr_array_new_with_free_func(damage_free);
        g_autoptr(GHashTable) by_chunk = g_hash_table_new(repo_id_hash, repo_id_equal);
        struct damage_report r = {.chunks = c, .list = list, .by_chunk = by_chunk};

        for (guint i = 0; i < backups->len && chunks_faults(c) > 0; i++) {
                errint_t error =
                        backup_at(backups, i)->error == 0 ? look_at(&r, backup_at(backups, i)) : 0;
                if (error < 0)
                        return error;
        }
        for (guint i = 0; i < list->len; i++) {
                struct damage *d = g_ptr_array_index(list, i);
                d->fault = chunks_fault(c, &d->chunk);
        }
        *ret = steal_pointer(&list);
        return 0;
}
