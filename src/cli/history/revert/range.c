/* range.c: see range.h. */
#include "range.h"

/* Whatever their inodes and times are. */
static bool look_alike(const struct side *a, const struct side *b) {
        return a->known && b->known &&
               (version_what(&a->state, &b->state) & ~(unsigned)VERSION_REPLACED) == 0;
}

static GHashTable *differing_paths(GTree *range) {
        GHashTable *paths = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, g_free);

        for (GTreeNode *at = g_tree_node_first(range); at; at = g_tree_node_next(at)) {
                const struct path_change *c = g_tree_node_value(at);
                const bool known = c->from.known && c->to.known;
                const struct row row = {
                        .version.what = known ? version_what(&c->from.state, &c->to.state) : 0};
                if (!known || row.version.what != 0)
                        g_hash_table_insert(paths, g_strdup(c->path), g_memdup2(&row, sizeof(row)));
        }
        return paths;
}

/* Inode -> struct side, for what the change's paths hold at the end of the comparison. */
static GHashTable *final_inodes(GTree *comparison, const struct user_change *change) {
        GHashTable *inodes = g_hash_table_new(g_int64_hash, g_int64_equal);

        for (GTreeNode *at = g_tree_node_first(comparison); at; at = g_tree_node_next(at)) {
                struct path_change *c = g_tree_node_value(at);
                if (c->to.state.mode != 0 && change_concerns(change, c->path))
                        g_hash_table_insert(inodes, &c->to.state.ino, &c->to);
        }
        return inodes;
}

/* A path of the change that differs in `later`. Given the change's `range`, what an interrupted
 * undo leaves does not count: paths that are restored already, and files that have only moved among
 * the change's paths. A missing version is then for the revert to report. */
static const char *find_later_change(GTree *range, GTree *later, const struct user_change *change) {
        g_autoptr(GHashTable) then = range ? final_inodes(range, change) : NULL;
        g_autoptr(GHashTable) now = range ? final_inodes(later, change) : NULL;

        for (GTreeNode *at = g_tree_node_first(later); at; at = g_tree_node_next(at)) {
                const struct path_change *c = g_tree_node_value(at);
                const struct path_change *goal = range ? g_tree_lookup(range, c->path) : NULL;
                if (!change_concerns(change, c->path) || look_alike(&c->from, &c->to) ||
                    (goal && (!goal->from.known || look_alike(&goal->from, &c->to))))
                        continue;
                const bool vacant = c->to.state.mode == 0;
                const struct side *file = vacant ? &c->from : &c->to;
                const struct side *moved =
                        range ? g_hash_table_lookup(vacant ? now : then, &file->state.ino) : NULL;
                if (!moved || !look_alike(moved, file))
                        return c->path;
        }
        return NULL;
}

int range_read(struct session *s, const char *from, const char *to, GHashTable **ret_paths) {
        g_autoptr(GTree) range = NULL;
        g_autoptr(GTree) later = NULL;

        int exit = session_compare(s, from, to, &range);
        const struct position begin = s->from.pos;
        if (exit != 0 || (exit = session_compare(s, to, "", &later)) != 0)
                return exit;
        const struct history_gap *away = session_away_at(s, s->from);
        if (away) {
                g_autofree char *text = session_away_text(away);
                return cli_fail(s->cli, CTL_FAILED, "%s; run this on another node", text);
        }
        g_autoptr(GHashTable) paths = differing_paths(range);
        const char *path = find_later_change(range, later, &(struct user_change){.paths = paths});
        if (path) {
                cleanup_free char *shown = session_shown(s, path);
                g_autofree char *line = session_revert_line(s, begin);
                return cli_fail(s->cli, CTL_FAILED,
                                "this change cannot be undone alone, because %s was also changed "
                                "after %s; nothing was changed; to undo all that came after its "
                                "beginning: %s",
                                shown, to, line);
        }
        *ret_paths = g_steal_pointer(&paths);
        return 0;
}

/* Removes from `later` what is as it was when `since` began. A name that is vacant again stays if
 * its file has not gone back, but elsewhere. */
static void drop_restored(GTree *later, GTree *since) {
        g_autoptr(GHashTable) astray = g_hash_table_new(g_int64_hash, g_int64_equal);

        for (GTreeNode *at = g_tree_node_first(since); at; at = g_tree_node_next(at)) {
                struct path_change *c = g_tree_node_value(at);
                if (!look_alike(&c->from, &c->to)) {
                        g_hash_table_add(astray, &c->from.state.ino);
                        g_hash_table_add(astray, &c->to.state.ino);
                }
        }
        for (GTreeNode *at = g_tree_node_first(since); at; at = g_tree_node_next(at)) {
                const struct path_change *c = g_tree_node_value(at);
                const struct path_change *left = g_tree_lookup(later, c->path);
                if (left && look_alike(&c->from, &c->to) &&
                    (c->to.state.mode != 0 ||
                     !g_hash_table_contains(astray, &left->from.state.ino)))
                        g_tree_remove(later, c->path);
        }
}

int range_changed_since(struct session *s, const struct user_change *change, struct position undone,
                        char **ret_path) {
        g_autoptr(GTree) later = NULL;

        int exit = session_compare(s, POSITION_WORD(change->last->version.at.pos), "", &later);
        for (size_t i = 0; exit == 0 && i < 2 && find_later_change(NULL, later, change); i++) {
                g_autoptr(GTree) since = NULL;
                if ((exit = session_compare(s, POSITION_WORD(i == 0 ? undone : change->before), "",
                                            &since)) == 0)
                        drop_restored(later, since);
        }
        if (exit == 0)
                *ret_path = g_strdup(find_later_change(NULL, later, change));
        return exit;
}

char *range_undo_line(const struct session *s, struct position from, struct position to,
                      bool (*is_meant)(const void *ctx, const char *path), const void *ctx,
                      bool *ret_wider) {
        g_autofree char *whole = g_strconcat(s->mountpoint, s->path[1] ? s->path : "", NULL);
        g_autoptr(GTree) range = NULL;
        const char *first = POSITION_WORD(from), *last = to.seq != 0 ? POSITION_WORD(to) : "";
        struct session aside =
                *s; /* the running revert depends on the fields of its last request */

        aside.socket = -1;
        aside.quiet = true;
        *ret_wider = session_compare(&aside, first, last, &range) != 0;
        cleanup_fdp_(&aside.socket);
        if (!range)
                return session_revert_line(s, from);
        for (GTreeNode *at = g_tree_node_first(range); at; at = g_tree_node_next(at)) {
                const struct path_change *c = g_tree_node_value(at);
                *ret_wider |= !look_alike(&c->from, &c->to) && !is_meant(ctx, c->path);
        }
        last = POSITION_WORD(to.seq != 0 ? to : aside.span.end.pos);
        return cli_command_line(s->cli, "undo", whole, "--from", first, "--to", last, "--yes",
                                arg_given(&s->cli->args, "--no-follow") ? "--no-follow" : NULL,
                                NULL);
}
