/* moves.c: see moves.h.
 *
 * The steps are found on a model of the changed part of the tree. A node is a name that exists now;
 * a goal is a name that existed then. The two are paired if they have the same inode.
 *
 * Goals are settled from the root downwards, so what a renamed directory contains is usually in
 * place by the time its turn comes. A goal whose name is taken by another goal's node is blocked
 * until that node leaves, which orders chains such as rotated logs. When only blocked goals remain:
 * - If they form a cycle, it is turned by exchanges.
 * - Otherwise the last goal of the chain is given up, as when a directory was moved below its own
 *   old name. It takes over the directory that is in its way, so that its entries can be renamed
 *   one by one. The plan restores a file that was given up as a copy. */
#include "moves.h"

#include "core/txn.h"
#include "mounted/mounted.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

struct node {
        const struct path_change *change; /* NULL: a directory that has not changed */
        const struct side *side;          /* its state; NULL likewise */
        const char *name;
        struct node *parent;
        GHashTable *children; /* name -> struct node; NULL: none */
        struct goal *goal;    /* NULL: it is to be deleted */
        struct goal *blocks;  /* NULL: none */
        struct node *link;    /* the next unpaired one with the same inode */
};

enum goal_state { GOAL_WAITING, GOAL_BLOCKED, GOAL_SETTLED };

struct goal {
        const struct path_change
                *change; /* NULL: a directory whose earlier state is the same or unknown */
        const char *path, *name;
        struct goal *parent, *first_child, *last_child, *sibling;
        struct node *node; /* NULL: its inode is gone */
        enum goal_state state;
};

struct model {
        struct moves_options options;
        GTree *changes;
        struct moves *result;
        GHashTable *nodes, *goals; /* by the path that they start with */
        GHashTable *unpaired;      /* inode number -> struct node */
        GHashTable *copied;        /* the checks of the contents whose inodes are gone */
        GPtrArray *made;           /* the nodes that steps add */
        GQueue ready, blocked;     /* struct goal */
        size_t paired;             /* goals whose node is at another path */
};

static void node_free(void *node) {
        g_clear_pointer(&((struct node *)node)->children, g_hash_table_unref);
        free(node);
}

static void model_done(struct model *m) {
        g_hash_table_unref(m->nodes);
        g_hash_table_unref(m->goals);
        g_hash_table_unref(m->unpaired);
        g_hash_table_unref(m->copied);
        g_ptr_array_unref(m->made);
}

static bool node_is_directory(const struct node *n) {
        return !n->side || S_ISDIR(n->side->state.mode);
}

static bool goal_is_directory(const struct goal *g) {
        return !g->change || S_ISDIR(g->change->from.state.mode);
}

static bool same_inode(const struct path_state *a, const struct path_state *b) {
        return a->ino == b->ino && (a->mode & S_IFMT) == (b->mode & S_IFMT);
}

static bool fits(const struct node *n, const struct goal *g) {
        return n->side && g->change && same_inode(&n->side->state, &g->change->from.state);
}

static void attach(struct node *n, struct node *parent, const char *name) {
        if (!parent->children)
                parent->children = g_hash_table_new(g_str_hash, g_str_equal);
        n->parent = parent;
        n->name = name;
        g_hash_table_replace(parent->children, (void *)(uintptr_t)name, n);
}

static char *node_path(const struct node *n) {
        GString *path = g_string_new(NULL);

        for (; n->parent; n = n->parent)
                g_string_prepend_c(g_string_prepend(path, n->name), '/');
        return g_string_free(path, FALSE);
}

/* --- building the model */

static struct node *node_at(struct model *m, const char *path) {
        struct node *n = g_hash_table_lookup(m->nodes, path);

        if (n)
                return n;
        char *key = g_strdup(path);
        g_autofree char *dir = g_path_get_dirname(path);
        n = NEW(struct node);
        g_hash_table_insert(m->nodes, key, n);
        if (path[1])
                attach(n, node_at(m, dir), strrchr(key, '/') + 1);
        return n;
}

static struct goal *goal_at(struct model *m, const char *path) {
        struct goal *g = g_hash_table_lookup(m->goals, path);

        if (g)
                return g;
        char *key = g_strdup(path);
        g_autofree char *dir = g_path_get_dirname(path);
        g = NEW(struct goal);
        *g = (struct goal){.path = key, .name = strrchr(key, '/') + 1};
        g_hash_table_insert(m->goals, key, g);
        if (path[1]) {
                struct goal *up = g->parent = goal_at(m, dir);
                *(up->last_child ? &up->last_child->sibling : &up->first_child) = g;
                up->last_child = g;
        }
        return g;
}

static void pair(struct node *n, struct goal *g) {
        if (n)
                n->goal = g;
        if (g)
                g->node = n;
}

static gboolean add_change(gpointer path, gpointer change, gpointer model) {
        struct model *m = model;
        const struct path_change *c = change;
        struct node *n = c->to.state.mode != 0 ? node_at(m, path) : NULL;
        struct goal *g = c->from.known && c->from.state.mode != 0 ? goal_at(m, path) : NULL;

        if (g)
                g->change = c;
        if (!n)
                return FALSE;
        n->change = c;
        n->side = &c->to;
        if (g && fits(n, g)) {
                pair(n, g);
        } else if (c->from.known) {
                void *ino = (void *)(uintptr_t)&c->to.state.ino;
                n->link = g_hash_table_lookup(m->unpaired, ino);
                g_hash_table_replace(m->unpaired, ino, n);
        }
        return FALSE;
}

static gboolean pair_moved(gpointer path, gpointer change, gpointer model) {
        struct model *m = model;
        const struct path_change *c = change;
        struct goal *g = g_hash_table_lookup(m->goals, path);
        void *ino = (void *)(uintptr_t)&c->from.state.ino;
        struct node *n = g && !g->node ? g_hash_table_lookup(m->unpaired, ino) : NULL;

        if (n && fits(n, g)) {
                g_hash_table_insert(m->unpaired, ino, n->link);
                pair(n, g);
                m->paired++;
        } else if (g && !g->node && c->from.state.size > 0) {
                g_hash_table_add(m->copied, (void *)(uintptr_t)&c->from.state.check);
        }
        return FALSE;
}

/* --- steps */

/* What has the goal's name. Its parent is settled. */
static struct node *occupant(const struct goal *g) {
        const struct node *dir = g->parent->node;

        return dir && dir->children ? g_hash_table_lookup(dir->children, g->name) : NULL;
}

static void add_step(struct model *m, enum move_kind kind, const struct goal *g,
                     const struct node *blocker) {
        const struct move step = {.kind = kind,
                                  .from = g->node ? node_path(g->node) : NULL,
                                  .to = g_strdup(g->path),
                                  .source =
                                          g->node ? &g->node->side->state : &g->change->from.state,
                                  .blocker = blocker ? &blocker->side->state : NULL};

        g_array_append_val(m->result->steps, step);
        if (g->node)
                g_hash_table_add(m->result->departed, g->node->change->path);
}

static struct node *add_node(struct model *m, const struct goal *g,
                             const struct path_change *change, const struct side *side) {
        struct node *n = NEW(struct node);

        *n = (struct node){.change = change, .side = side};
        g_ptr_array_add(m->made, n);
        attach(n, g->parent->node, g->name);
        return n;
}

/* A directory that is gone is restored early only if something moves into it. */
static void make_directory(struct model *m, struct goal *g) {
        if (g->node)
                return;
        make_directory(m, g->parent);
        add_step(m, MOVE_MKDIR, g, occupant(g));
        pair(add_node(m, g, g->change, &g->change->from), g);
}

static void settle(struct model *m, struct goal *g) {
        g->state = GOAL_SETTLED;
        for (struct goal *child = g->first_child; child; child = child->sibling)
                g_queue_push_tail(&m->ready, child);
}

/* Whether a rename would leave a name missing for a moment that both states have. The plan must
 * give that name a new inode, or the link would stay. */
static bool needs_link(const struct model *m, const struct node *n) {
        g_autofree char *path = node_is_directory(n) ? NULL : node_path(n);
        const struct goal *place = path ? g_hash_table_lookup(m->goals, path) : NULL;

        return m->options.displace && place && !place->node && !goal_is_directory(place) &&
               place->change->from.state.check != n->side->state.check;
}

static void move_node(struct model *m, struct goal *g, struct node *blocker, bool exchange) {
        struct node *n = g->node, *dir = n->parent;
        const char *name = n->name;

        PRE(blocker || !exchange);
        make_directory(m, g->parent);
        if (!blocker && needs_link(m, n)) {
                add_step(m, MOVE_LINK, g, NULL);
                n->goal = NULL;
                pair(add_node(m, g, n->change, n->side), g);
        } else {
                add_step(m, exchange ? MOVE_EXCHANGE : MOVE_RENAME, g, blocker);
                g_hash_table_remove(dir->children, name);
                attach(n, g->parent->node, g->name);
                if (exchange)
                        attach(blocker, dir, name);
        }
        if (n->blocks)
                g_queue_push_head(&m->ready, steal_pointer(&n->blocks));
        settle(m, g);
}

static bool is_needed(const struct node *n) {
        GHashTableIter children;
        void *child = NULL;

        if (n->goal || !n->side)
                return true;
        if (!n->children)
                return false;
        g_hash_table_iter_init(&children, n->children);
        while (g_hash_table_iter_next(&children, NULL, &child))
                if (is_needed(child))
                        return true;
        return false;
}

static bool may_displace(const struct model *m, const struct node *n) {
        return m->options.displace && !is_needed(n) &&
               !(node_is_directory(n) && m->options.is_pinned(m->options.ctx, n->change->path));
}

/* The goal takes the node that has its name, in exchange for its own if that is another link. */
static void take_over(struct model *m, struct goal *g, struct node *n) {
        struct node *own = g->node != n && fits(n, g) ? g->node : NULL;
        struct goal *other = n->goal && n->goal != g && n->goal->node == n ? n->goal : NULL;

        pair(own, other);
        pair(n, g);
        if (other && other->state == GOAL_BLOCKED)
                g_queue_push_tail(&m->ready, other);
        settle(m, g);
}

/* A file may be the only copy in the tree of a content that the plan has yet to restore. */
static bool needs_exchange(const struct model *m, const struct goal *g, const struct node *there) {
        return goal_is_directory(g) || node_is_directory(there) ||
               g_hash_table_contains(m->copied, &there->side->state.check);
}

/* False: it is blocked. */
static bool try_goal(struct model *m, struct goal *g) {
        struct node *there = occupant(g);

        if (!there && g->parent->node && !g->change && !g_tree_lookup(m->changes, g->path))
                there = add_node(m, g, NULL, NULL); /* nothing in it was in the model so far */
        if (there && (fits(there, g) || (!g->node && !there->goal && goal_is_directory(g) &&
                                         node_is_directory(there))))
                take_over(m, g, there);
        else if (!g->change || (!g->node && !goal_is_directory(g)))
                g->state = GOAL_SETTLED; /* and nothing moves below it */
        else if (there && !may_displace(m, there))
                return false;
        else if (g->node)
                move_node(m, g, there, there && needs_exchange(m, g, there));
        else
                settle(m, g);
        return true;
}

static void drain(struct model *m) {
        for (struct goal *g; (g = g_queue_pop_head(&m->ready));) {
                if (g->state == GOAL_SETTLED || try_goal(m, g))
                        continue;
                occupant(g)->blocks = g;
                g->state = GOAL_BLOCKED;
                g_queue_push_tail(&m->blocked, g);
        }
}

static void give_up(struct model *m, struct goal *g) {
        struct node *there = occupant(g);

        if (goal_is_directory(g) && node_is_directory(there))
                take_over(m, g, there);
        else
                g->state = GOAL_SETTLED; /* its node stays needed until the plan has copied it */
}

/* The blocked goal whose node has this one's name; else NULL. */
static struct goal *waits_for(const struct goal *g) {
        struct goal *next = occupant(g)->goal;

        return next && next->state == GOAL_BLOCKED ? next : NULL;
}

static void unblock(struct model *m, struct goal *first) {
        g_autoptr(GPtrArray) chain = g_ptr_array_new();
        struct goal *g = first;

        do
                g_ptr_array_add(chain, g);
        while ((g = waits_for(g)) && g != first);
        const bool cycle = g != NULL;
        for (guint i = 0; cycle && i + 1 < chain->len; i++) {
                g = chain->pdata[i];
                move_node(m, g, occupant(g), true);
        }
        for (guint i = chain->len; i-- > 0;) {
                g = chain->pdata[i];
                if (g->state == GOAL_BLOCKED && !try_goal(m, g))
                        give_up(m, g);
                drain(m);
        }
}

/* --- the result */

static void step_clear(void *step) {
        g_free(((struct move *)step)->from);
        g_free(((struct move *)step)->to);
}

static gboolean add_absent(gpointer path, gpointer change, gpointer rest) {
        struct path_change *c = g_memdup2(change, sizeof(*c));

        c->to = (struct side){.known = true};
        g_tree_insert(rest, g_strdup(path), c);
        return FALSE;
}

/* A path without versions did not exist: the directory above it has just been replaced. */
static void add_present(GTree *rest, const struct node *n, GString *path) {
        const size_t len = path->len;
        GHashTableIter children;
        void *child = NULL;

        if (n->side) {
                const char *key = len > 0 ? path->str : "/";
                struct path_change *c = g_tree_lookup(rest, key);
                if (!c) {
                        c = g_new0(struct path_change, 1);
                        c->from.known = true;
                        g_tree_insert(rest, g_strdup(key), c);
                }
                c->path = n->change->path;
                c->to = *n->side;
        }
        if (!n->children)
                return;
        g_hash_table_iter_init(&children, n->children);
        while (g_hash_table_iter_next(&children, NULL, &child)) {
                g_string_append(g_string_append_c(path, '/'), ((struct node *)child)->name);
                add_present(rest, child, path);
                g_string_truncate(path, len);
        }
}

void moves_find(GTree *changes, struct moves_options options, struct moves *ret) {
        CLEANUP(model_done)
        struct model m = {.options = options,
                          .changes = changes,
                          .result = ret,
                          .nodes =
                                  g_hash_table_new_full(g_str_hash, g_str_equal, g_free, node_free),
                          .goals = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, free),
                          .unpaired = g_hash_table_new(g_int64_hash, g_int64_equal),
                          .copied = g_hash_table_new(g_int64_hash, g_int64_equal),
                          .made = g_ptr_array_new_with_free_func(node_free)};
        g_autoptr(GString) path = g_string_new(NULL);

        *ret = (struct moves){.steps = g_array_new(FALSE, FALSE, sizeof(struct move)),
                              .departed = g_hash_table_new(g_str_hash, g_str_equal)};
        g_array_set_clear_func(ret->steps, step_clear);
        g_tree_foreach(changes, add_change, &m);
        g_tree_foreach(changes, pair_moved, &m);
        if (m.paired == 0)
                return;
        take_over(&m, goal_at(&m, "/"), node_at(&m, "/"));
        drain(&m);
        for (struct goal *g; (g = g_queue_pop_head(&m.blocked));)
                if (g->state == GOAL_BLOCKED)
                        unblock(&m, g);
        if (ret->steps->len == 0)
                return;
        ret->rest = g_tree_new_full(path_compare, NULL, g_free, g_free);
        g_tree_foreach(changes, add_absent, ret->rest);
        add_present(ret->rest, node_at(&m, "/"), path);
}

void moves_done(struct moves *m) {
        g_clear_pointer(&m->steps, g_array_unref);
        g_clear_pointer(&m->rest, g_tree_unref);
        g_clear_pointer(&m->departed, g_hash_table_unref);
}

/* --- making a step */

static errint_t expect(int dir, const char *name, const struct path_state *state) {
        struct stat st;

        if (fstatat(dir, name, &st, AT_SYMLINK_NOFOLLOW) < 0)
                return -errno;
        return st.st_ino == state->ino ? 0 : -ESTALE;
}

static errint_t change_names(int from, const char *from_name, int to, const char *to_name,
                             const struct move *m) {
        const unsigned flags = m->kind == MOVE_EXCHANGE ? RENAME_EXCHANGE
                               : m->blocker             ? 0
                                                        : RENAME_NOREPLACE;

        if (m->kind == MOVE_LINK && linkat(from, from_name, to, to_name, 0) == 0)
                return 0; /* else a rule may forbid links, and a rename has to do */
        return renameat2(from, from_name, to, to_name, flags) < 0 ? -errno : 0;
}

/* rename(2) takes no condition, so the inode is checked before and after. */
errint_t move_make(int root, const struct move *m) {
        cleanup_fd int from = -1, to = -1;
        const char *from_name = "", *to_name = "";
        errint_t r = mounted_parent(root, m->from, &from, &from_name);

        if (r == 0)
                r = mounted_parent(root, m->to, &to, &to_name);
        if (r == 0)
                r = expect(from, from_name, m->source);
        if (r == 0 && m->blocker)
                r = expect(to, to_name, m->blocker);
        if (r == 0)
                r = change_names(from, from_name, to, to_name, m);
        if (r == 0)
                r = expect(to, to_name, m->source);
        return r == -ENOENT || r == -ENOTDIR ? -ESTALE : r;
}
