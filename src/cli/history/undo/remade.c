/* remade.c: see remade.h. */
#include "remade.h"

#include <sys/stat.h>

/* What the rows of one path say since the change began. */
struct directory {
        const struct row *first, *last;
        bool unclear; /* a rename or pruned steps are among them, or the change itself made it */
};

static bool concerns_only(const GPtrArray *parts, const struct user_change *c, const char *path) {
        for (guint i = 0; i < parts->len; i++)
                if (parts->pdata[i] != c && change_concerns(parts->pdata[i], path))
                        return false;
        return true;
}

/* Path -> struct directory, for those that the change has removed. */
static GHashTable *removed_directories(const struct recent *r, const struct user_change *c) {
        GHashTable *found = g_hash_table_new_full(g_str_hash, g_str_equal, NULL, g_free);

        for (guint i = 0; i < r->rows->len; i++) {
                const struct row *row = r->rows->pdata[i];
                const struct row *result = g_hash_table_lookup(c->paths, row->path);
                if (!result || !S_ISDIR(result->version.was.mode) || result->after.mode != 0 ||
                    position_cmp(row->version.at.pos, c->before) <= 0)
                        continue;
                struct directory *d = g_hash_table_lookup(found, row->path);
                if (!d) {
                        d = g_new0(struct directory, 1);
                        d->first = row;
                        g_hash_table_insert(found, (char *)row->path, d);
                }
                const struct user_change *owner = g_hash_table_lookup(r->grouping.owners, row);
                d->last = row;
                if (row->version.what & (VERSION_MOVED_IN | VERSION_MOVED_OUT) ||
                    history_follows_gap(&row->version) ||
                    (owner && change_stands_for(c, owner) && row->version.was.mode == 0))
                        d->unclear = true;
        }
        return found;
}

/* Below another such directory, only other permissions are worth a line. */
static void append_note(GString *notes, const struct session *s, const struct user_change *c,
                        const struct directory *d) {
        const struct path_state *old = &d->first->version.was, *new = &d->last->after;
        const bool differs = old->mode != new->mode || old->uid != new->uid || old->gid != new->gid;
        g_autofree char *parent = g_path_get_dirname(d->last->path);
        cleanup_free char *shown = session_shown(s, d->last->path);

        if (!differs && g_hash_table_contains(c->paths, parent))
                return;
        g_string_append_printf(notes, "%s was made again, and keeps its new entries", shown);
        if (differs)
                g_string_append_printf(notes, ", mode and owner. It had mode %04o, owner %u:%u",
                                       old->mode & ALLPERMS, old->uid, old->gid);
        g_string_append(notes, ".\n");
}

static void leave_out(const struct recent *r, const GPtrArray *parts, struct user_change *c,
                      GString *notes) {
        g_autoptr(GHashTable) removed = removed_directories(r, c);
        g_autoptr(GPtrArray) remade = g_ptr_array_new();

        for (guint i = 0; i < r->rows->len; i++) {
                const struct row *row = r->rows->pdata[i];
                const struct directory *d = g_hash_table_lookup(removed, row->path);
                if (!d || d->last != row || d->unclear || !S_ISDIR(d->first->version.was.mode) ||
                    !S_ISDIR(row->after.mode) || !concerns_only(parts, c, row->path))
                        continue;
                append_note(notes, r->listing.session, c, d);
                g_ptr_array_add(remade, (char *)row->path);
        }
        for (guint i = 0; i < remade->len; i++)
                g_hash_table_remove(c->paths, remade->pdata[i]);
}

char *remade_leave_out(const struct recent *r, const GPtrArray *parts) {
        GString *notes = g_string_new(NULL);

        for (guint i = 0; i < parts->len; i++)
                leave_out(r, parts, parts->pdata[i], notes);
        return g_string_free(notes, FALSE);
}
