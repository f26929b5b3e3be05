/* earlier_names.c: see earlier_names.h. */
#include "earlier_names.h"

struct name_search {
        const struct session *session; /* of the forgotten path */
        GArray *names;
        GHashTable *seen; /* "POSITION PATH" of each name */
};

static void earlier_name_clear(void *name) {
        g_free(((struct earlier_name *)name)->path);
}

/* It, or a directory above it. */
static bool is_seen(const struct name_search *s, const char *key) {
        g_autofree char *above = g_strdup(key);

        for (char *slash; (slash = strrchr(above, '/')); *slash = '\0')
                if (g_hash_table_contains(s->seen, above))
                        return true;
        return false;
}

static void add_source(struct name_search *s, const struct row *row) {
        g_autofree char *source = row_source(row);

        if (!source || history_path_within(source, s->session->path))
                return;
        g_autofree char *key =
                g_strconcat(POSITION_WORD(row->version.at.pos), " ", source, nullptr);
        if (is_seen(s, key))
                return;
        const struct earlier_name name = {g_steal_pointer(&source), row->version.at.pos};
        (void)g_hash_table_add(s->seen, g_steal_pointer(&key));
        g_array_append_val(s->names, name);
}

/* By path: the row in which the last of the other files has left it. */
static GHashTable *find_departures(const GArray *rows, struct position until) {
        GHashTable *departures = g_hash_table_new(g_str_hash, g_str_equal);

        for (guint i = 0; i < rows->len; i++) {
                struct row *row = &g_array_index(rows, struct row, i);
                if (position_cmp(row->version.at.pos, until) < 0 &&
                    history_hands_on_name(&row->version, row->path))
                        (void)g_hash_table_insert(departures, (void *)(uintptr_t)row->path, row);
        }
        return departures;
}

/* The last deletion after which the name began anew; zeros: there is none. */
static struct position find_deletion(const GArray *rows, struct position until) {
        for (guint i = rows->len; i-- > 0;) {
                const struct history_version *v = &g_array_index(rows, struct row, i).version;
                if (v->what == VERSION_DELETED && position_cmp(v->at.pos, until) < 0)
                        return v->at.pos;
        }
        return (struct position){};
}

int earlier_name_open(const struct earlier_name *name, const struct session *of,
                      struct session *ret) {
        g_autofree char *whole = g_strconcat(of->mountpoint, name->path, nullptr);

        ret->quiet = true;
        return session_open_as(ret, whole, true);
}

static void follow(struct name_search *s, guint index) {
        const struct earlier_name name = g_array_index(s->names, struct earlier_name, index);
        SESSION(earlier, s->session->cli);
        CLEANUP(listing_done) struct history_listing l = listing_of(&earlier);

        if (earlier_name_open(&name, s->session, &earlier) != 0 || listing_fetch_renames(&l) != 0)
                return;
        g_autoptr(GHashTable) departures = find_departures(l.versions, name.until);
        const struct position deletion = find_deletion(l.versions, name.until);
        g_array_index(s->names, struct earlier_name, index).deletion = deletion;
        g_array_index(s->names, struct earlier_name, index).is_shared =
                g_hash_table_contains(departures, name.path);
        for (guint i = 0; i < l.versions->len; i++) {
                const struct row *row = &g_array_index(l.versions, struct row, i);
                const struct row *departure = g_hash_table_lookup(departures, row->path);
                if (position_cmp(row->version.at.pos, name.until) < 0 &&
                    position_cmp(row->version.at.pos, deletion) > 0 &&
                    (!departure || row > departure))
                        add_source(s, row);
        }
}

GArray *earlier_names_find(const struct history_listing *l) {
        g_autoptr(GHashTable) seen =
                g_hash_table_new_full(g_str_hash, g_str_equal, g_free, nullptr);
        struct name_search s = {l->session, g_array_new(FALSE, FALSE, sizeof(struct earlier_name)),
                                seen};

        g_array_set_clear_func(s.names, earlier_name_clear);
        for (guint i = 0; i < l->versions->len; i++)
                add_source(&s, &g_array_index(l->versions, struct row, i));
        for (guint i = 0; i < MIN_OF(s.names->len, HISTORY_EARLIER_NAMES_MAX); i++)
                follow(&s, i);
        return s.names;
}
