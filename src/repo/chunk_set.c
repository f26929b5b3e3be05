/* chunk_set.c: see repo/chunk_set.h. */
#include "repo/chunk_set.h"

struct chunk_set_member {
        struct repo_id id; /* first, so that a member is its own key */
        size_t number;
};

struct chunk_set {
        GPtrArray *members;
        GHashTable *by_id;
};

struct chunk_set *chunk_set_new(void) {
        struct chunk_set *s = NEW(struct chunk_set);
        s->members = g_ptr_array_new_with_free_func(g_free);
        s->by_id = g_hash_table_new(repo_id_hash, repo_id_equal);
        return s;
}

void chunk_set_free(struct chunk_set *s) {
        if (!s)
                return;
        g_hash_table_unref(s->by_id);
        g_ptr_array_unref(s->members);
        free(s);
}

void chunk_set_add(struct chunk_set *s, const struct repo_id *id) {
        if (g_hash_table_contains(s->by_id, id))
                return;
        struct chunk_set_member *m =
                g_memdup2(&(struct chunk_set_member){*id, s->members->len}, sizeof(*m));
        g_ptr_array_add(s->members, m);
        (void)g_hash_table_add(s->by_id, m);
}

errint_t chunk_set_add_backup(struct chunk_set *s, struct repo *r, const struct backup *b) {
        CLEANUP(index_freep) struct index *x = NULL;
        errint_t error = backup_load(r, b, &x);
        for (size_t i = 0; error == 0 && index_nth(x, i); i++)
                chunk_set_add(s, &index_nth(x, i)->id);
        return error < 0 ? error : repo_check_interrupt(r);
}

size_t chunk_set_size(const struct chunk_set *s) {
        return s->members->len;
}

const struct repo_id *chunk_set_at(const struct chunk_set *s, size_t i) {
        return g_ptr_array_index(s->members, i);
}

size_t chunk_set_find(const struct chunk_set *s, const struct repo_id *id) {
        const struct chunk_set_member *m = g_hash_table_lookup(s->by_id, id);
        return m ? m->number : SIZE_MAX;
}
