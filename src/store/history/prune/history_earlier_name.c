/* history_earlier_name.c: see history_earlier_name.h. */
#include "history_earlier_name.h"

bool history_hands_on_name(const struct history_version *v, const char *path) {
        const size_t len = strlen(path);

        if (!(v->what & VERSION_MOVED_OUT) || !(v->what & VERSION_DELETED))
                return false;
        return v->other_len < len || memcmp(v->other, path, len) != 0;
}

/* The versions of one path. */
struct name_use {
        GArray *ids;
        guint covered; /* so many; the others are covered only if a gap follows them */
        bool ended;
};

static void name_use_free(void *use) {
        g_array_unref(((struct name_use *)use)->ids);
        free(use);
}

struct earlier_search {
        const char *request;
        uint64_t until;
        GHashTable *uses; /* path -> struct name_use */
};

static bool is_covered(void *search, const char *path, const struct history_entry *x) {
        return x->n > 0 && prune_request_covers(((struct earlier_search *)search)->request, path);
}

static void follow(void *search, const char *path, const struct history_row *row) {
        const struct earlier_search *s = search;
        const struct history_version *v = &row->version;
        struct name_use *use = g_hash_table_lookup(s->uses, path);

        if (!use) {
                use = NEW(struct name_use);
                use->ids = g_array_new(FALSE, FALSE, sizeof(uint64_t));
                g_hash_table_insert(s->uses, xstrdup(path), use);
        }
        const bool later = v->at.pos.seq > s->until;
        if (use->ended || (later && v->was.mode == 0)) {
                use->ended = true;
                return;
        }
        g_array_append_val(use->ids, row->id);
        if (v->at.pos.seq < s->until && history_hands_on_name(v, path))
                g_array_set_size(use->ids, 0);
        if (later && !(v->what & VERSION_CAUGHT_UP))
                return;
        use->covered = use->ids->len;
        /* On the side that has lost a split, another operation may have had that sequence. */
        use->ended = later || (v->at.pos.seq == s->until && v->what & VERSION_MOVED_OUT);
}

static void collect(void *path, void *name_use, void *ids) {
        const struct name_use *use = name_use;

        (void)path;
        g_array_append_vals(ids, use->ids->data, use->covered);
}

errint_t earlier_name_versions(struct pruning *p, const char *request, GArray *ids) {
        g_autoptr(GHashTable) uses =
                g_hash_table_new_full(g_str_hash, g_str_equal, free, name_use_free);
        struct earlier_search s = {request, history_forget_until(request), uses};
        const errint_t r = history_rows_each(
                &p->rows, &(struct history_selection){.wants = is_covered}, follow, &s);

        g_hash_table_foreach(uses, collect, ids);
        g_array_sort(ids, history_by_id);
        return r;
}
