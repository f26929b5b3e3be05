/* unfinished.c: see unfinished.h. */
#include "unfinished.h"

#define SAVES_SHOWN 3u

static void take_save(void *saves, enum history_item kind, const char *path, struct dec *d) {
        const struct position before = history_mark_decode(d).pos;

        if (kind != HISTORY_UNFINISHED)
                dec_fail(d);
        g_hash_table_insert(saves, g_strdup(path), g_memdup2(&before, sizeof(before)));
}

GHashTable *unfinished_at(struct session *s, struct position at) {
        GHashTable *saves = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, g_free);

        const bool quiet = s->quiet;
        s->aside = s->quiet = true;
        (void)session_ask(s, (const char *const[]){"unfinished", s->path, POSITION_WORD(at)}, 3,
                          false, take_save, saves); /* the comparison meets the same errors */
        s->aside = false;
        s->quiet = quiet;
        return saves;
}

/* A save through a temporary file leaves the path itself as it was until its last step. The
 * temporary name exists neither before nor now. */
static bool is_half_saved(struct session *s, const char *path, struct position before,
                          struct position at) {
        struct path_change old, then;
        const bool quiet = s->quiet;

        s->aside = s->quiet = true;
        const bool known = session_state(s, path, POSITION_WORD(before), &old) == 0 &&
                           session_state(s, path, POSITION_WORD(at), &then) == 0 &&
                           old.from.known && then.from.known;
        s->aside = false;
        s->quiet = quiet;
        if (!known)
                return true;
        if (old.from.state.mode == 0 && old.to.state.mode == 0)
                return false;
        return version_what(&old.from.state, &then.from.state) != 0;
}

bool unfinished_warn(struct session *s, struct position at) {
        g_autoptr(GHashTable) saves = unfinished_at(s, at);
        g_autoptr(GList) paths = g_list_sort(g_hash_table_get_keys(saves), (GCompareFunc)strcmp);
        g_autoptr(GHashTable) named = g_hash_table_new(g_int64_hash, g_int64_equal);

        for (const GList *l = paths; l && g_hash_table_size(named) < SAVES_SHOWN; l = l->next) {
                struct position *before = g_hash_table_lookup(saves, l->data);
                if (history_excludes(s->exclude, l->data) || !g_hash_table_add(named, &before->seq))
                        continue;
                cleanup_free char *shown = session_shown(s, l->data);
                g_autofree char *line = session_revert_line(s, *before);
                (void)cli_fail(s->cli, 0,
                               "%s lies inside a save of %s, which this revert leaves half done; "
                               "to go back to before it began, and undo all since then: %s",
                               POSITION_WORD(at), shown, line);
        }
        for (const GList *l = paths; l; l = l->next) {
                const struct position *before = g_hash_table_lookup(saves, l->data);
                if (!history_excludes(s->exclude, l->data) &&
                    is_half_saved(s, l->data, *before, at))
                        return true;
        }
        return false;
}
