/* history_earlier_name.c: see history_earlier_name.h. */
#include "history_earlier_name.h"

bool history_hands_on_name(const struct history_version *v, const char *path) {
        const size_t len = strlen(path);

        if (!(v->what & VERSION_MOVED_OUT) || !(v->what & VERSION_DELETED))
                return false;
        return v->other_len < len || memcmp(v->other, path, len) != 0;
}

bool history_begins_anew(const struct history_version *v, const struct history_version *next) {
        return v->what == VERSION_DELETED && next->what != VERSION_LOST &&
               !(next->what & VERSION_CAUGHT_UP) && next->step_back == 0;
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
        GHashTable *uses;                /* path -> struct name_use */
        struct history_version previous; /* of the named path itself; only `at` and `what` */
        uint64_t previous_id;            /* of the last version that has its position */
        uint64_t kept_id;                /* the versions up to this are of deleted files */
};

/* What was deleted inside a directory belongs to it, so only the named path can begin anew. */
static void note_beginning(struct earlier_search *s, const char *path,
                           const struct history_row *row) {
        const struct history_version *v = &row->version;

        if (v->at.pos.seq < s->until && !history_is_reuse_mark(v) &&
            history_forget_names(s->request, path)) {
                if (history_begins_anew(&s->previous, v))
                        s->kept_id = s->previous_id;
                s->previous = (struct history_version){.at = v->at, .what = v->what};
        }
        if (position_cmp(v->at.pos, s->previous.at.pos) == 0)
                s->previous_id = row->id;
}

static bool is_covered(void *search, const char *path, const struct history_entry *x) {
        return x->n > 0 && prune_request_covers(((struct earlier_search *)search)->request, path);
}

static void follow(void *search, const char *path, const struct history_row *row) {
        struct earlier_search *s = search;
        const struct history_version *v = &row->version;
        struct name_use *use = g_hash_table_lookup(s->uses, path);

        note_beginning(s, path, row);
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

static void collect(const struct earlier_search *s, GArray *ids) {
        GHashTableIter all;

        g_hash_table_iter_init(&all, s->uses);
        for (void *value; g_hash_table_iter_next(&all, nullptr, &value);) {
                const struct name_use *use = value;
                for (guint i = 0; i < use->covered; i++)
                        if (g_array_index(use->ids, uint64_t, i) > s->kept_id)
                                g_array_append_val(ids, g_array_index(use->ids, uint64_t, i));
        }
}

errint_t earlier_name_versions(struct pruning *p, const char *request, GArray *ids) {
        g_autoptr(GHashTable) uses =
                g_hash_table_new_full(g_str_hash, g_str_equal, free, name_use_free);
        struct earlier_search s = {
                .request = request, .until = history_forget_until(request), .uses = uses};
        const errint_t r = history_rows_each(
                &p->rows, &(struct history_selection){.wants = is_covered}, follow, &s);

        collect(&s, ids);
        g_array_sort(ids, history_by_id);
        return r;
}
