/* revert_source.c: see revert_source.h. */
#include "revert_source.h"
#include "parts.h"

#include "mounted/mounted.h"
#include "txn/delegated.h"

#include <fcntl.h>
#include <sys/stat.h>

struct revert_survey {
        const struct restoration *r;
        struct review *review;
        GHashTable *origins; /* set of the moments and directories that were added as such */
        GHashTable *handled; /* set of the present paths that are restored, renamed or deleted */
        GHashTable *walked;  /* set of the present directories whose other entries were added */
};

static char *moment_of(const struct restoration *r, const char *path) {
        const struct user_change *part = r->parts ? parts_first(r->parts, path) : NULL;

        if (part)
                return g_strdup(POSITION_WORD(part->before));
        return g_strdup(r->when);
}

/* *ret is not `known` if the path has no history. The daemon refuses one that never existed, such
 * as a path that only a rename of this revert brings about, and one that is not the user's. */
static int read_state(const struct restoration *r, const char *path, const char *when,
                      struct path_change *ret) {
        struct session *s = r->session;

        *ret = (struct path_change){0};
        if (history_excludes(s->exclude, path))
                return 0;
        const bool was_quiet = s->quiet;
        const bool may_be_refused = mounted_type(s->root, path) == 0 || delegated_user(s->cli);
        s->aside = true;
        s->quiet = was_quiet || may_be_refused;
        const int exit = session_state(s, path, when, ret);
        s->aside = false;
        s->quiet = was_quiet;
        if (exit == CTL_FAILED && may_be_refused) {
                *ret = (struct path_change){0};
                return 0;
        }
        if (exit != 0 && may_be_refused)
                return cli_fail(s->cli, exit, "cannot read the history; try again");
        return exit;
}

static int add_origins(struct revert_survey *v, const char *path, const char *when) {
        g_autofree char *directory = g_strdup(path);

        while (path_go_up(directory)) {
                const struct path_change *c = g_tree_lookup(v->r->changes, directory);
                struct path_change read;
                if (!g_hash_table_add(v->origins, g_strconcat(when, directory, NULL)))
                        break; /* it has come with those above it */
                if (!c) {
                        const int exit = read_state(v->r, directory, when, &read);
                        if (exit != 0)
                                return exit;
                        c = &read;
                }
                const struct txn_node node = restoration_node(&c->from.state);
                if (c->from.known)
                        review_add_origin(v->review, when, directory, &node);
        }
        return 0;
}

static int add(struct revert_survey *v, struct wanted_path change) {
        g_autofree char *when = moment_of(v->r, change.path);

        change.origin_key = when;
        (void)review_add(v->review, change); /* the restoration has the result */
        g_hash_table_add(v->handled, g_strdup(change.present_path));
        if (change.node.mode == 0)
                return 0;
        return add_origins(v, change.path, when);
}

/* --- what the revert changes */

static const char *present_path(const struct restoration *r, const char *path) {
        const struct path_change *c = r->moves.rest ? g_tree_lookup(r->moves.rest, path) : NULL;

        if (c)
                return c->path;
        return path;
}

static bool begins_with(struct blob *whole, const struct blob *start) {
        CLEANUP(blob_unrefp) struct blob *cut = NULL;
        const uint64_t n = blob_size(start);

        return blob_size(whole) >= n && blob_edit(whole, n, NULL, 0, NULL, 0, n, &cut) == 0 &&
               blob_equal(cut, start);
}

/* Taking back what was appended to a file reveals nothing. */
static bool brings_content(const struct restoration *r, const struct restored *x) {
        CLEANUP(mounted_state_done) struct mounted_state now = {0};

        if (!x->gets_content || x->replaced_ino == 0)
                return x->gets_content;
        return mounted_read(r->session->root, present_path(r, x->path), &now) < 0 ||
               !begins_with(now.node.content, x->node.content);
}

/* How the steps before the transaction leave a path. False: they do not touch it, or remove it. */
static bool is_moved(GTreeNode *n, struct wanted_path *ret) {
        const struct path_change *c = g_tree_node_value(n);

        *ret = (struct wanted_path){.path = g_tree_node_key(n),
                                    .node = restoration_node(&c->to.state),
                                    .present_path = c->path};
        ret->stays = strcmp(ret->path, c->path) == 0;
        return ret->node.mode != 0 && (!ret->stays || S_ISDIR(ret->node.mode));
}

static GTreeNode *first_after_steps(const struct restoration *r) {
        if (!r->moves.rest)
                return NULL;
        return g_tree_node_first(r->moves.rest);
}

static int add_moved(struct revert_survey *v) {
        struct wanted_path change;
        int exit = 0;

        for (GTreeNode *n = first_after_steps(v->r); n && exit == 0; n = g_tree_node_next(n))
                if (is_moved(n, &change))
                        exit = add(v, change);
        return exit;
}

static int add_restored(struct revert_survey *v) {
        int exit = 0;

        for (guint i = 0; i < v->r->paths->len && exit == 0; i++) {
                const struct restored *x = &g_array_index(v->r->paths, struct restored, i);
                struct txn_node then = x->then;
                then.content = x->node.content; /* the review looks at a symlink's target */
                exit = add(v, (struct wanted_path){.path = x->path,
                                                   .node = then,
                                                   .brings_content = brings_content(v->r, x),
                                                   .present_path = present_path(v->r, x->path)});
        }
        return exit;
}

/* --- what stays in a directory that is reopened */

static bool was_there(const struct path_change *c) {
        const struct path_state *then = &c->from.state, *now = &c->to.state;

        return c->from.known && (then->mode & S_IFMT) == (now->mode & S_IFMT) &&
               then->size == now->size && then->check == now->check;
}

/* Of a file whose content this user may not read. */
static void take_mode_and_owner(int root, const char *path, struct txn_node *node) {
        cleanup_fd int parent = -1;
        const char *name = NULL;
        struct stat st;

        if (mounted_parent(root, path, &parent, &name) == 0 &&
            fstatat(parent, name, &st, AT_SYMLINK_NOFOLLOW) == 0)
                *node = (struct txn_node){.mode = st.st_mode, .uid = st.st_uid, .gid = st.st_gid};
}

/* The history is asked only about a path to which somebody gains access. */
static int add_staying(struct revert_survey *v, const char *path, const char *present,
                       const char *when) {
        CLEANUP(mounted_state_done) struct mounted_state now = {0};
        struct txn_node original = {0};
        struct path_change c;
        const errint_t r = mounted_read(v->r->session->root, present, &now);

        if (r < 0) /* what it is remains unknown, so it counts as open to all */
                now.node.mode = S_IFREG | DEFFILEMODE;
        if (r == -EACCES)
                take_mode_and_owner(v->r->session->root, present, &now.node);
        struct wanted_path change = {.path = path,
                                     .node = now.node,
                                     .present_path = present,
                                     .origin_key = when,
                                     .stays = true,
                                     .original = &original};
        (void)review_add(v->review, change); /* the restoration has the result */
        if (!review_opens(v->review, path))
                return 0;
        const int exit = read_state(v->r, path, when, &c);
        if (exit != 0 || !was_there(&c))
                return exit;
        original = restoration_node(&c.from.state);
        (void)review_add(v->review, change); /* the restoration has the result */
        return add_origins(v, path, when);
}

static int add_entries(struct revert_survey *v, const char *directory) {
        CLEANUP(mounted_walk_done) struct mounted_walk walk = {.root = v->r->session->root};
        const char *top = present_path(v->r, directory);
        g_autofree char *when = moment_of(v->r, directory);
        int exit = 0;

        if (g_hash_table_add(v->walked, g_strdup(top)))
                (void)mounted_walk_enter(&walk, top); /* it may be gone, or another filesystem */
        for (const struct mounted_entry *e; exit == 0 && (e = mounted_walk_next(&walk));) {
                g_autofree char *path = g_build_filename(directory, e->path + strlen(top), NULL);
                if (g_hash_table_contains(v->handled, e->path) ||
                    (e->is_directory && rule_shaper_is_lock(v->r->rules, e->path)))
                        continue;
                exit = add_staying(v, path, e->path, when);
                if (e->is_directory && g_hash_table_add(v->walked, g_strdup(e->path)))
                        (void)mounted_walk_enter(&walk, e->path); /* likewise */
        }
        return exit;
}

static int add_reopened(struct revert_survey *v) {
        const struct restoration *r = v->r;
        int exit = 0;

        for (guint i = 0; i < r->paths->len && exit == 0; i++) {
                const struct restored *x = &g_array_index(r->paths, struct restored, i);
                if (S_ISDIR(x->node.mode) && review_widens(v->review, x->path))
                        exit = add_entries(v, x->path);
        }
        for (GTreeNode *n = first_after_steps(r); n && exit == 0; n = g_tree_node_next(n)) {
                const struct path_change *c = g_tree_node_value(n);
                if (S_ISDIR(c->to.state.mode) && review_widens(v->review, g_tree_node_key(n)))
                        exit = add_entries(v, g_tree_node_key(n));
        }
        return exit;
}

static GHashTable *new_set(void) {
        return g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);
}

int revert_source_add(struct review *review, const struct restoration *r) {
        g_autoptr(GHashTable) origins = new_set(), handled = new_set(), walked = new_set();
        struct revert_survey v = {r, review, origins, handled, walked};

        int exit = add_moved(&v);
        if (exit == 0)
                exit = add_restored(&v);
        if (exit == 0)
                exit = add_reopened(&v);
        return exit;
}

int revert_source_try_renames(const struct restoration *r, bool *ret_exposes) {
        const struct session *s = r->session;
        const struct review_options options = {.command = PLAN_REVERT};
        CLEANUP(review_freep) struct review *review = nullptr;
        struct wanted_path change;

        *ret_exposes = false;
        if (!r->moves.rest)
                return 0;
        const int exit = cli_tell(s->cli, review_open(s->cli, s->root, options, &review));
        if (exit != 0)
                return exit;
        for (GTreeNode *n = first_after_steps(r); n; n = g_tree_node_next(n))
                if (is_moved(n, &change))
                        (void)review_add(review, change); /* nothing is written */
        for (guint i = 0; i < r->paths->len && !*ret_exposes; i++) {
                const char *path = g_array_index(r->paths, struct restored, i).path;
                GTreeNode *n = g_tree_lookup_node(r->moves.rest, path);
                *ret_exposes = n && is_moved(n, &change) && S_ISREG(change.node.mode) &&
                               review_widens(review, path);
        }
        return 0;
}
