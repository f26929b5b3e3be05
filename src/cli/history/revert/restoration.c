/* restoration.c: see restoration.h. */
#include "restoration.h"
#include "history/gaps.h"

#include "base/scratch.h"
#include "mounted/mounted.h"
#include "plan/spared.h"

#include <sys/stat.h>

#define MISSING_SHOWN 3u
#define VERSION_BYTES 80u /* that the history counts for a path, besides its name and content */

static void restored_clear(void *item) {
        struct restored *x = item;

        g_free(x->path);
        g_free(x->xattrs);
        g_free(x->xattrs_then);
        blob_unref(x->node.content);
}

void restoration_done(struct restoration *r) {
        moves_done(&r->moves);
        g_clear_pointer(&r->paths, g_array_unref);
        g_clear_pointer(&r->missing, g_ptr_array_unref);
        g_clear_pointer(&r->directories, g_hash_table_unref);
        g_clear_pointer(&r->renamed, g_hash_table_unref);
        g_clear_pointer(&r->stranded, g_hash_table_unref);
        g_clear_pointer(&r->holders, g_hash_table_unref);
        g_clear_pointer(&r->saves, g_ptr_array_unref);
        g_clear_pointer(&r->obstacle, g_free);
        r->links = r->forced = r->restored_bytes = r->displaced_bytes = 0;
}

/* --- what stays as it is */

bool restoration_leaves_alone(const char *exclude, const struct rule_shaper *rules,
                              const char *path, bool is_directory) {
        return history_excludes(exclude, path) || spared_is_id(rules, path) ||
               (is_directory && rule_shaper_is_lock(rules, path));
}

bool restoration_keeps(void *restoration, const char *path, bool is_directory) {
        const struct restoration *r = restoration;

        return restoration_leaves_alone(r->session->exclude, r->rules, path, is_directory);
}

/* A pattern for a name, unlike one for a path, still matches after the directory is renamed. */
static bool is_kept_by_path(void *restoration, const char *path, bool is_directory) {
        const struct restoration *r = restoration;

        if (!restoration_keeps(restoration, path, is_directory))
                return false;
        if (is_directory && rule_shaper_is_lock(r->rules, path))
                return true;
        g_auto(GStrv) patterns = g_strsplit(r->session->exclude, ",", -1);
        for (char **p = patterns; *p; p++)
                if (**p != '/' && history_excludes(*p, path))
                        return false;
        return true;
}

/* `departed`: entries that are moved away first; may be NULL. */
static bool holds(struct restoration *r, const char *path, GHashTable *departed,
                  bool (*matches)(void *restoration, const char *path, bool is_directory)) {
        CLEANUP(mounted_walk_done) struct mounted_walk walk = {.root = r->session->root};

        if (!r->session->exclude[0] && !rule_shaper_has_locks(r->rules))
                return false;
        (void)mounted_walk_enter(&walk, path); /* the plan meets the same errors */
        for (const struct mounted_entry *e; (e = mounted_walk_next(&walk));) {
                if (departed && g_hash_table_contains(departed, e->path))
                        continue;
                if (matches(r, e->path, e->is_directory))
                        return true;
                if (e->is_directory)
                        (void)mounted_walk_enter(&walk, e->path);
        }
        return false;
}

static bool holds_kept(struct restoration *r, const struct path_change *c) {
        return S_ISDIR(c->to.state.mode) && holds(r, c->path, r->moves.departed, restoration_keeps);
}

static bool is_pinned(void *restoration, const char *path) {
        return holds(restoration, path, NULL, is_kept_by_path);
}

void restoration_skip_spared(struct restoration *r) {
        g_autoptr(GPtrArray) skipped = g_ptr_array_new();

        for (GTreeNode *at = g_tree_node_first(r->changes); at; at = g_tree_node_next(at)) {
                const struct path_change *c = g_tree_node_value(at);
                const bool is_directory = S_ISDIR(c->from.state.mode) || S_ISDIR(c->to.state.mode);
                if (spared_is_id(r->rules, c->path))
                        r->skips_id |= !path_state_equal(&c->from.state, &c->to.state);
                else if (spared_is_in_lock(r->rules, "/", c->path, is_directory))
                        r->skips_locks |= !path_state_equal(&c->from.state, &c->to.state);
                else
                        continue;
                g_ptr_array_add(skipped, c->path);
        }
        for (guint i = 0; i < skipped->len; i++)
                g_tree_remove(r->changes, skipped->pdata[i]);
}

/* --- renames of what has no history */

static GHashTable *new_inode_map(void) {
        return g_hash_table_new(g_int64_hash, g_int64_equal);
}

static void *inode_key(const struct side *side) {
        return (void *)(uintptr_t)&side->state.ino;
}

/* Maps the inodes of the earlier state to their paths. Those up to *ret_newest existed then. */
static GHashTable *earlier_inodes(const struct restoration *r, uint64_t *ret_newest) {
        GHashTable *inodes = new_inode_map();

        *ret_newest = 0;
        for (GTreeNode *at = g_tree_node_first(r->changes); at; at = g_tree_node_next(at)) {
                const struct path_change *c = g_tree_node_value(at);
                if (!c->from.known || c->from.state.mode == 0)
                        continue;
                g_hash_table_insert(inodes, inode_key(&c->from), c->path);
                *ret_newest = MAX_OF(*ret_newest, c->from.state.ino);
        }
        return inodes;
}

/* Finds what came from an excluded name and is not taken back to one by the moves. No version tells
 * when it was created. So if it replaced a file and may be new, it counts as a save of that file.
 */
static int find_stranded(struct restoration *r, GHashTable *earlier, uint64_t newest) {
        g_autoptr(GHashTable) origins = NULL;
        int exit = session_arrivals(r->session, r->when, &origins);
        GTreeNode *n = exit == 0 && r->moves.rest ? g_tree_node_first(r->moves.rest) : NULL;

        for (; n; n = g_tree_node_next(n)) {
                const struct path_change *c = g_tree_node_value(n);
                if (history_excludes(r->session->exclude, g_tree_node_key(n)))
                        g_hash_table_remove(origins, inode_key(&c->to));
        }
        for (n = g_tree_node_first(r->changes); n && exit == 0; n = g_tree_node_next(n)) {
                const struct path_change *c = g_tree_node_value(n);
                const struct path_state *then = &c->from.state, *now = &c->to.state;
                const char *origin =
                        now->mode != 0 ? g_hash_table_lookup(origins, &now->ino) : NULL;
                if (!origin || g_hash_table_contains(earlier, &now->ino))
                        continue;
                if (then->mode != 0 && !S_ISDIR(then->mode) && !S_ISDIR(now->mode) &&
                    now->ino > newest) {
                        if (then->check != now->check)
                                g_ptr_array_add(r->saves, c->path);
                        continue;
                }
                g_hash_table_add(r->stranded, inode_key(&c->to));
                if (r->obstacle)
                        continue;
                cleanup_free char *shown = session_shown(r->session, c->path);
                cleanup_free char *old = session_shown(r->session, origin);
                r->obstacle = g_strdup_printf("%s was renamed from %s, which has no history, so it "
                                              "may be the only copy",
                                              shown, old);
        }
        return exit;
}

/* Looks at the directories that end up at a path that they did not have, and hold what must stay.
 * One that existed then would part that from the other entries. A new one keeps its parents. */
static void find_holders(struct restoration *r, GTree *changes, GHashTable *earlier) {
        for (GTreeNode *n = g_tree_node_first(changes); n; n = g_tree_node_next(n)) {
                const struct path_change *c = g_tree_node_value(n);
                const char *origin = g_hash_table_lookup(earlier, inode_key(&c->to));
                const char *path = g_tree_node_key(n);
                if (strcmp(path, origin ?: c->path) == 0 || !holds_kept(r, c))
                        continue;
                for (char *dir = g_path_get_dirname(path); g_hash_table_add(r->holders, dir);)
                        dir = g_path_get_dirname(dir);
                if (!origin || r->obstacle)
                        continue;
                cleanup_free char *shown = session_shown(r->session, c->path);
                cleanup_free char *old = session_shown(r->session, origin);
                r->obstacle = g_strdup_printf("%s holds excluded paths or locks, and this revert "
                                              "cannot rename it to %s",
                                              shown, old);
        }
}

static int find_obstacle(struct restoration *r, GTree *changes) {
        uint64_t newest = 0;

        if (!r->session->exclude[0] && !rule_shaper_has_locks(r->rules))
                return 0;
        g_autoptr(GHashTable) earlier = earlier_inodes(r, &newest);
        int exit = r->session->exclude[0] ? find_stranded(r, earlier, newest) : 0;
        find_holders(r, changes, earlier);
        return exit;
}

/* --- path by path */

static bool is_directory_now(const struct session *s, const char *path) {
        return S_ISDIR(mounted_type(s->root, path));
}

/* What becomes of the directory that holds a path. */
enum parent { PARENT_STAYS, PARENT_GOES, PARENT_MISSING };

static void set_outcome(struct restoration *r, const char *path, enum parent outcome) {
        g_hash_table_insert(r->directories, g_strdup(path), GINT_TO_POINTER(outcome));
}

static enum parent parent_of(struct restoration *r, const char *path) {
        g_autofree char *dir = g_path_get_dirname(path);
        gpointer known = NULL;

        if (g_hash_table_lookup_extended(r->directories, dir, NULL, &known))
                return (enum parent)GPOINTER_TO_INT(known);
        const struct path_change *moved = r->moves.rest ? g_tree_lookup(r->moves.rest, dir) : NULL;
        const bool exists =
                moved ? S_ISDIR(moved->to.state.mode) : is_directory_now(r->session, dir);
        if (path[1])
                set_outcome(r, dir, exists ? PARENT_STAYS : PARENT_MISSING);
        return exists ? PARENT_STAYS : PARENT_MISSING;
}

static int give_up(struct restoration *r, const char *path) {
        g_ptr_array_add(r->missing, g_strdup(path));
        return 0;
}

/* A cautious revert deletes nothing that only one of its own renames has put at that path. */
static bool is_spared(const struct restoration *r, const char *path) {
        return r->cautious && r->moves.rest && !g_tree_lookup(r->changes, path);
}

struct txn_node restoration_node(const struct path_state *then) {
        return (struct txn_node){.mode = then->mode,
                                 .uid = then->uid,
                                 .gid = then->gid,
                                 .rdev = then->rdev,
                                 .mtime = then->mtime,
                                 .xattrs = then->xattrs,
                                 .xattrs_len = then->xattrs_len};
}

static const char *verb_for(const struct path_state *then, const struct path_state *now) {
        if (then->mode == 0 || now->mode == 0)
                return then->mode == 0 ? "delete" : "create";
        return (then->mode & S_IFMT) == (now->mode & S_IFMT) && then->size == now->size &&
                               then->check == now->check && then->rdev == now->rdev
                       ? "update"
                       : "replace";
}

/* Takes `content`. */
static void add(struct restoration *r, const char *path, const struct path_state *then,
                const struct path_state *now, struct blob *content) {
        struct restored x = {.path = g_strdup(path),
                             .verb = verb_for(then, now),
                             .is_directory = S_ISDIR(then->mode != 0 ? then->mode : now->mode),
                             .implied = parent_of(r, path) == PARENT_GOES,
                             .node = restoration_node(then)};

        x.then = x.node;
        x.then.xattrs = x.xattrs_then = g_memdup2(x.node.xattrs, x.node.xattrs_len);
        /* Otherwise the plan would report a change that the rule then takes back. */
        if (then->mode != 0 && rule_shape(r->rules, path, &x.node) == 0) {
                r->forced += x.node.mode != then->mode || x.node.uid != then->uid ||
                             x.node.gid != then->gid || x.node.xattrs_len != then->xattrs_len;
                x.node.xattrs = x.xattrs = g_memdup2(x.node.xattrs, x.node.xattrs_len);
        }
        x.node.content = content;
        const bool differs = then->size != now->size || then->check != now->check;
        x.gets_content = S_ISREG(then->mode) && then->size > 0 && differs;
        x.replaced_ino = differs && S_ISREG(then->mode) && S_ISREG(now->mode) ? now->ino : 0;
        g_array_append_val(r->paths, x);
        if (differs) {
                r->restored_bytes += then->size;
                r->displaced_bytes += now->size;
        }
}

static int want(struct restoration *r, const char *path, const struct path_change *c) {
        const struct path_state *then = &c->from.state, *now = &c->to.state;
        CLEANUP(blob_unrefp) struct blob *content = NULL;
        enum parent parent = parent_of(r, path);
        bool kept = false;

        if (parent == PARENT_GOES) { /* whatever was pruned: it did not exist then */
                set_outcome(r, path, PARENT_GOES);
                if (now->mode != 0)
                        add(r, path, &(struct path_state){0}, now, NULL);
                return 0;
        }
        if (now->mode != 0 && g_hash_table_contains(r->stranded, &now->ino))
                return give_up(r, path);
        if (!c->from.known || is_spared(r, path) || (parent == PARENT_MISSING && then->mode != 0))
                return give_up(r, path);
        const enum parent outcome = S_ISDIR(then->mode) ? PARENT_STAYS : PARENT_GOES;
        if (path_state_equal(then, now)) {
                set_outcome(r, path, outcome);
                return 0;
        }
        if (!S_ISDIR(then->mode) && (then->mode == 0 || S_ISDIR(now->mode)) &&
            g_hash_table_contains(r->renamed, path))
                return give_up(r, path);
        if (S_ISDIR(now->mode) && !S_ISDIR(then->mode) &&
            (g_hash_table_contains(r->holders, path) || holds_kept(r, c)))
                return then->mode == 0 ? 0 : give_up(r, path);
        int exit = session_content(r->session, path, &c->from, &content, &kept);
        if (exit != 0 || !kept)
                return exit != 0 ? exit : give_up(r, path);
        set_outcome(r, path, outcome);
        r->links += !S_ISDIR(then->mode) && then->nlink > 1;
        add(r, path, then, now, steal_pointer(&content));
        return 0;
}

/* Brings back the directories above the path that were deleted since. */
static int want_ancestors(struct restoration *r) {
        struct session *s = r->session;
        const struct path_change *top = g_tree_lookup(r->changes, s->path);

        if (!top || top->from.state.mode == 0)
                return 0;
        for (const char *slash = s->path; (slash = strchr(slash + 1, '/'));) {
                g_autofree char *dir = g_strndup(s->path, (size_t)(slash - s->path));
                cleanup_free char *shown = session_shown(s, dir);
                struct path_change c;
                if (is_directory_now(s, dir))
                        continue;
                int exit = session_state(s, dir, r->when, &c);
                if (exit == 0 && c.to.state.mode != 0)
                        exit = cli_fail(s->cli, CTL_FAILED,
                                        "%s is no longer a directory; revert that instead", shown);
                if (exit != 0 || (exit = want(r, dir, &c)) != 0)
                        return exit;
        }
        return 0;
}

/* What the history needs besides the contents that `add` has counted. */
static void count_versions(struct restoration *r) {
        for (guint i = 0; r->moves.steps && i < r->moves.steps->len; i++) {
                const struct move *m = &g_array_index(r->moves.steps, struct move, i);
                r->displaced_bytes += m->blocker && m->kind != MOVE_EXCHANGE ? m->blocker->size : 0;
        }
        for (GTreeNode *at = g_tree_node_first(r->changes); at; at = g_tree_node_next(at)) {
                const struct path_change *c = g_tree_node_value(at);
                if (!path_state_equal(&c->from.state, &c->to.state))
                        r->displaced_bytes += VERSION_BYTES + 2 * strlen(c->path);
        }
}

/* The paths that a rename has brought about, and the directories above them. */
static void find_renamed(struct restoration *r, GTree *changes) {
        for (GTreeNode *n = g_tree_node_first(changes); n; n = g_tree_node_next(n)) {
                const struct path_change *c = g_tree_node_value(n);
                const bool renamed =
                        c->to.renamed || g_hash_table_contains(r->stranded, inode_key(&c->to));
                char *path = renamed && c->to.state.mode != 0 ? g_strdup(g_tree_node_key(n)) : NULL;
                while (path)
                        path = g_hash_table_add(r->renamed, path) ? g_path_get_dirname(path) : NULL;
        }
}

int restoration_make(struct restoration *r) {
        struct session *s = r->session;
        const struct position end = s->span.end.pos;

        restoration_done(r);
        r->paths = g_array_new(FALSE, FALSE, sizeof(struct restored));
        g_array_set_clear_func(r->paths, restored_clear);
        r->missing = g_ptr_array_new_with_free_func(g_free);
        r->directories = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);
        r->renamed = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);
        r->holders = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);
        r->stranded = new_inode_map();
        r->saves = g_ptr_array_new();
        if (!r->no_renames && !session_away_at(s, s->from))
                moves_find(r->changes, (struct moves_options){!r->cautious, is_pinned, r},
                           &r->moves);
        GTree *changes = r->moves.rest ? r->moves.rest : r->changes;
        int exit = find_obstacle(r, changes);
        if (exit == 0)
                exit = want_ancestors(r);
        s->span.end.pos = end;
        if (r->cautious)
                find_renamed(r, changes);
        session_expect_contents(s, changes, false);
        for (GTreeNode *n = g_tree_node_first(changes); n && exit == 0; n = g_tree_node_next(n))
                if (!history_excludes(s->exclude, g_tree_node_key(n)))
                        exit = want(r, g_tree_node_key(n), g_tree_node_value(n));
        count_versions(r);
        return exit;
}

bool restoration_empties(const struct restoration *r) {
        CLEANUP(mounted_walk_done) struct mounted_walk walk = {.root = r->session->root};
        bool deletes = false;

        for (GTreeNode *at = g_tree_node_first(r->changes); at; at = g_tree_node_next(at)) {
                const struct path_change *c = g_tree_node_value(at);
                if (c->from.state.mode != 0 && !S_ISDIR(c->from.state.mode))
                        return false;
        }
        (void)mounted_walk_enter(&walk, r->session->path); /* it may be no directory */
        for (const struct mounted_entry *e; (e = mounted_walk_next(&walk));) {
                if (restoration_leaves_alone(r->session->exclude, r->rules, e->path,
                                             e->is_directory))
                        continue;
                if (e->is_directory)
                        (void)mounted_walk_enter(&walk, e->path);
                else if (g_tree_lookup(r->changes, e->path))
                        deletes = true;
                else if (!scratch_matches(e->path))
                        return false;
        }
        return deletes;
}

/* --- what is missing */

const char *restoration_first_difference(const struct restoration *r) {
        for (guint i = 0; i < r->paths->len; i++) {
                const struct restored *x = &g_array_index(r->paths, struct restored, i);
                CLEANUP(mounted_state_done) struct mounted_state now = {0};
                if (x->node.mode == 0 || mounted_read(r->session->root, x->path, &now) < 0 ||
                    !mounted_same(&now.node, &x->node))
                        return x->path;
        }
        return r->missing->len > 0 ? r->missing->pdata[0] : NULL;
}

static const char *why_missing(const struct restoration *r) {
        guint damaged = 0;

        for (guint i = 0; i < r->missing->len; i++)
                damaged += session_is_damaged(r->session, r->missing->pdata[i]);
        return damaged == 0                 ? "was pruned, forgotten or not recorded"
               : damaged == r->missing->len ? "is damaged"
                                            : "is damaged or missing";
}

char *restoration_shortfall(const struct restoration *r, bool listed) {
        const struct session *s = r->session;
        const struct history_gap *away = session_away_at(s, s->from);
        const struct history_gap *excluded = session_excluded_since(s, NULL);
        char mark[MARK_TEXT];

        if (r->obstacle)
                return g_strdup(r->obstacle);
        if (away)
                return session_away_text(away);
        if (excluded && session_may_be_directory(s, r->changes))
                return g_strdup_printf("until %s, %s was not recorded",
                                       mark_text(excluded->to, mark), excluded->patterns);
        if (s->lost.pos.seq != 0 && session_may_be_directory(s, r->changes))
                return session_lost_text(s);
        if (r->missing->len == 0)
                return NULL;
        GString *text = g_string_new(NULL);
        g_string_printf(text, "the version from that time %s for", why_missing(r));
        if (listed) {
                g_string_append_printf(text, " the path%s above", r->missing->len == 1 ? "" : "s");
                return g_string_free(text, FALSE);
        }
        for (guint i = 0; i < MIN_OF(r->missing->len, MISSING_SHOWN); i++) {
                cleanup_free char *shown = session_shown(s, r->missing->pdata[i]);
                g_string_append_printf(text, "%s %s", i > 0 ? "," : "", shown);
        }
        if (r->missing->len > MISSING_SHOWN)
                g_string_append_printf(text, " and %u more", r->missing->len - MISSING_SHOWN);
        g_autofree char *neighbors =
                r->missing->len == 1 ? gaps_neighbors_text(s, r->missing->pdata[0]) : NULL;
        if (neighbors)
                g_string_append_printf(text, "; %s", neighbors);
        return g_string_free(text, FALSE);
}
