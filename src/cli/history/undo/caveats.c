/* caveats.c: see caveats.h. */
#include "caveats.h"

bool caveats_is_chosen(const struct recent *r) {
        return r->at || r->user || r->own_job || r->until.seq != 0;
}

bool caveats_is_afterwards(const struct recent *r, const struct user_change *c,
                           const struct row *row) {
        return caveats_is_chosen(r) &&
               position_cmp(row->version.at.pos, c->last->version.at.pos) > 0;
}

static void add_missing(const struct recent *r, struct user_change *c, GArray *missing) {
        g_autoptr(GHashTable) listed = g_hash_table_new(g_str_hash, g_str_equal);

        for (guint i = 0; missing == r->listing.pruned && i < r->rows->len; i++)
                g_hash_table_add(listed, (char *)((struct row *)r->rows->pdata[i])->path);
        for (guint i = 0; i < missing->len; i++) {
                struct row *row = &g_array_index(missing, struct row, i);
                if (position_cmp(row->version.at.pos, c->before) > 0 && !row->only_content &&
                    !caveats_is_afterwards(r, c, row) && history_path_within(row->path, r->path) &&
                    !g_hash_table_contains(listed, row->path) &&
                    !g_hash_table_contains(c->paths, row->path))
                        g_hash_table_insert(c->paths, (char *)row->path, row);
        }
}

void caveats_add_missing(const struct recent *r, struct user_change *c) {
        add_missing(r, c, r->listing.pruned);
        add_missing(r, c, r->listing.damaged);
}

bool caveats_follows_pruned(const struct recent *r, const struct user_change *c) {
        const struct position previous = recent_previous(r, c);

        for (guint i = 0; i < r->listing.pruned->len; i++) {
                const struct row *row = &g_array_index(r->listing.pruned, struct row, i);
                if (position_cmp(row->version.at.pos, previous) > 0 &&
                    position_cmp(row->version.at.pos, r->since) > 0 &&
                    position_cmp(row->version.at.pos, c->before) <= 0 &&
                    history_path_within(row->path, r->path) &&
                    (!g_hash_table_contains(c->paths, row->path) || row_has_other_job(c->first)))
                        return true;
        }
        return false;
}

bool caveats_spans_gap(const struct recent *r, const struct user_change *c) {
        for (guint i = 0; i < r->rows->len; i++) {
                const struct row *row = r->rows->pdata[i];
                if (history_follows_gap(&row->version) && change_concerns(c, row->path) &&
                    position_cmp(row->version.at.pos, c->before) > 0 &&
                    !caveats_is_afterwards(r, c, row))
                        return true;
        }
        return false;
}

void caveats_print_unseen(const struct user_change *c, FILE *out) {
        if (c->last->version.caller.pid == 0)
                (void)fputs("The daemon could not see the process, so commands that followed each "
                            "other within a second may count as one.\n",
                            out);
}

void caveats_print_pruned(const struct recent *r, const struct user_change *c, FILE *out) {
        if (caveats_follows_pruned(r, c))
                (void)fputs(
                        "The version before it was pruned or forgotten. If that was part of this "
                        "change, it is not undone.\n",
                        out);
        if (caveats_spans_gap(r, c))
                (void)fputs("Some of its steps were pruned. If somebody else changed the same file "
                            "between them, that is undone too.\n",
                            out);
}

const char *caveats_find_beside(const struct recent *r, const struct user_change *c,
                                const char **ret_above) {
        const char *above = r->path, *beside = NULL;

        for (guint i = 0; i < r->rows->len; i++) {
                const struct row *row = r->rows->pdata[i];
                const struct user_change *owner = g_hash_table_lookup(r->grouping.owners, row);
                if (!owner || !change_stands_for(c, owner) ||
                    history_path_within(row->path, r->path))
                        continue;
                if (!row_is_rename(row))
                        beside = row->path;
                else if (history_path_within(above, row->path))
                        above = row->path;
        }
        *ret_above = above;
        return above == r->path ? NULL : beside;
}

int caveats_refuse_wider(const struct recent *r, const struct user_change *c) {
        const struct session *s = r->listing.session;
        const char *above = NULL, *beside = caveats_find_beside(r, c, &above);

        if (!beside)
                return 0;
        cleanup_free char *directory = session_shown(s, above), *shown = session_shown(s, beside);
        return cli_fail(s->cli, CTL_FAILED,
                        "this change renamed a directory above the path, and also changed %s; "
                        "nothing was changed; to undo all of it, give %s",
                        shown, directory);
}

int caveats_refuse_offline(const struct recent *r, const struct user_change *c) {
        if (!(c->last->version.what & VERSION_CAUGHT_UP))
                return 0;
        return cli_fail(r->listing.session->cli, CTL_FAILED,
                        "this node was offline during %s change, and knows only the result of all "
                        "that it missed; run this on another node",
                        caveats_is_chosen(r) ? "that" : "the last");
}
