/* listing.c: see listing.h. */
#include "listing.h"

struct history_listing listing_of(struct session *s) {
        return (struct history_listing){.session = s,
                                        .paths = g_string_chunk_new(64 * KIB),
                                        .versions = g_array_new(FALSE, FALSE, sizeof(struct row)),
                                        .pruned = g_array_new(FALSE, FALSE, sizeof(struct row)),
                                        .damaged = g_array_new(FALSE, FALSE, sizeof(struct row))};
}

void listing_done(struct history_listing *l) {
        g_string_chunk_free(l->paths);
        g_array_unref(l->versions);
        g_array_unref(l->pruned);
        g_array_unref(l->damaged);
}

static void take_item(void *ctx, enum history_item kind, const char *path, struct dec *d) {
        struct history_listing *l = ctx;
        struct row row = {.path = g_string_chunk_insert_const(l->paths, path)};

        if (kind == HISTORY_WRITER_TIME) {
                l->written = history_mark_decode(d).time;
                l->written.sec = MAX_OF(l->written.sec, 1);
                return;
        }
        if (kind == HISTORY_DISCARDED) {
                l->discarded = history_mark_decode(d).pos;
                return;
        }
        if (kind != HISTORY_VERSION) {
                row.version.at = history_mark_decode(d);
                row.only_content = kind == HISTORY_DAMAGED_CONTENT;
                g_array_append_val(kind == HISTORY_PRUNED ? l->pruned : l->damaged, row);
                return;
        }
        row.version = history_version_decode(d);
        row.temporary = dec_u8(d) != 0;
        row.discarded = position_cmp(row.version.at.pos, l->discarded) == 0;
        row.written = l->written;
        l->written = (struct timestamp){0};
        g_array_append_val(l->versions, row);
}

static gint by_position(gconstpointer a, gconstpointer b) {
        return position_cmp(((const struct row *)a)->version.at.pos,
                            ((const struct row *)b)->version.at.pos);
}

int listing_fetch(struct history_listing *l, const char *since) {
        const char *const words[] = {"list", l->session->path, since};
        int exit = session_ask(l->session, words, 3, false, take_item, l);

        g_array_sort(l->versions, by_position); /* stable */
        return exit;
}

int listing_fetch_renames(struct history_listing *l) {
        const char *const words[] = {"renames", l->session->path};
        int exit = session_ask(l->session, words, 2, false, take_item, l);

        g_array_sort(l->versions, by_position); /* stable */
        return exit;
}

int listing_fetch_links(struct history_listing *l) {
        const char *const words[] = {"links", "/"};

        return session_ask(l->session, words, 2, false, take_item, l);
}

int listing_fetch_pruned(struct history_listing *l, const char *since) {
        const char *const words[] = {"pruned", l->session->path, since};

        return session_ask(l->session, words, 3, false, take_item, l);
}

int listing_add_results(struct history_listing *l) {
        struct session *s = l->session;
        g_autoptr(GHashTable) next = g_hash_table_new(g_str_hash, g_str_equal);
        g_autoptr(GTree) states = NULL;

        s->aside = true;
        int exit = session_compare_listed(
                s, POSITION_WORD(s->from.pos.seq != 0 ? s->from.pos : s->span.begin.pos),
                POSITION_WORD(s->span.end.pos), &states);
        s->aside = false;
        for (guint i = l->versions->len; exit == 0 && i-- > 0;) {
                struct row *row = &g_array_index(l->versions, struct row, i);
                const struct row *later = g_hash_table_lookup(next, row->path);
                const struct path_change *now = g_tree_lookup(states, row->path);
                if (later)
                        row->after = later->version.was;
                else if (now && position_cmp(row->version.at.pos, s->span.end.pos) <= 0)
                        row->after = now->to.state;
                g_hash_table_insert(next, (char *)row->path, row);
        }
        return exit;
}

struct position version_before(const struct history_version *v) {
        return (struct position){v->at.pos.epoch, v->at.pos.seq - v->step_back - 1};
}

const struct row_aspect row_aspects[] = {{VERSION_CONTENT, "content"},
                                         {VERSION_MODE, "mode"},
                                         {VERSION_OWNER, "owner"},
                                         {VERSION_XATTRS, "xattrs"},
                                         {VERSION_TOO_DEEP, "long paths"}};

const char *row_kind_text(const struct row *row) {
        unsigned what = row->version.what;

        if (what & VERSION_MOVED_OUT)
                return "renamed to";
        if (what & VERSION_MOVED_IN && !row->temporary)
                return "renamed from";
        return what & VERSION_CREATED    ? "created"
               : what & VERSION_DELETED  ? "deleted"
               : what & VERSION_REPLACED ? "replaced"
                                         : "changed";
}

char *row_other_path(const struct row *row) {
        const struct history_version *v = &row->version;
        return v->other_len > 1 && !row->temporary ? g_strndup(v->other, v->other_len) : NULL;
}

bool row_hides_other_path(const struct row *row) {
        return row->version.what & (VERSION_MOVED_IN | VERSION_MOVED_OUT) &&
               row->version.other_len == 0 && !row->temporary;
}

char *row_source(const struct row *row) {
        return row->version.what & VERSION_MOVED_IN ? row_other_path(row) : NULL;
}

char *row_change_text(const struct session *s, const struct row *row) {
        GString *text = g_string_new(row_kind_text(row));
        g_autofree char *other = row_other_path(row);
        const char *separator = ": ";
        char time[TIME_TEXT];

        if (other)
                g_string_append_printf(text, " %s%s", s->mountpoint, other);
        if (row_hides_other_path(row))
                g_string_append(text, " a path that is not yours");
        for (size_t i = 0; !other && i < ARRAY_LEN(row_aspects); i++) {
                if (!(row->version.what & row_aspects[i].bit))
                        continue;
                g_string_append_printf(text, "%s%s", separator, row_aspects[i].name);
                separator = ", ";
        }
        if (row->version.what & VERSION_CAUGHT_UP)
                g_string_append(text, " (while this node was offline)");
        if (row->discarded)
                g_string_append(text, " (discarded after a split)");
        if (history_follows_gap(&row->version))
                g_string_append(text, " (after pruned versions)");
        if (row->written.sec != 0)
                g_string_append_printf(text, " (at %s by that node's clock)",
                                       local_time_text(row->written.sec, time));
        return g_string_free(text, FALSE);
}
