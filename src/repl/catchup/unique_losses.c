/* unique_losses.c: see unique_losses.h. */
#include "unique_losses.h"

#include "core/conflict.h"
#include "core/rule.h"
#include "core/rule_shape.h"

#include <glib.h>
#include <sys/stat.h>

/* A directory that can hold unique names, in one of the two trees. */
struct home {
        const struct tree *tree;
        uint64_t ino;
        char *path; /* "" for the root */
};

struct unique_losses_search {
        const struct fork *fork;
        struct discarded *list;
        struct rule_shaper *rules; /* theirs, under which the records will be applied */
        GArray *homes;
        GHashTable *touched; /* the keys of both sides' touches, which are slow to search */
        GHashTable *listed;  /* paths */
        const struct tree *adding;
        const struct home *reading;
};

/* A file with a unique name. */
struct unique {
        const char *path, *name;
        uint32_t mode;
};

static void home_done(void *home) {
        free(((struct home *)home)->path);
}

static void add_home(void *ctx, uint64_t ino) {
        struct unique_losses_search *s = ctx;
        cleanup_free char *path = xmalloc(CONFLICT_PATH_MAX);

        if (tree_path(s->adding, ino, path, CONFLICT_PATH_MAX) < 0)
                return;
        const struct home home = {s->adding, ino, xstrdup(ino == INO_ROOT ? "" : path)};
        g_array_append_val(s->homes, home);
}

static void add_side(struct unique_losses_search *s, const struct state *state) {
        const struct touches *touches = &state->lineage.touches;

        s->adding = state->tree;
        rule_each_unique_dir(state->tree, add_home, s);
        for (size_t i = 0; i < touches->n; i++)
                g_hash_table_add(s->touched, &touches->items[i].key);
}

static const struct home *home_at(const struct unique_losses_search *s, guint i) {
        return &g_array_index(s->homes, struct home, i);
}

static char *path_in(const struct home *home, const char *name, size_t len) {
        const size_t at = strlen(home->path);
        char *path = xcalloc(at + len + 2, 1);

        memcpy(path, home->path, at);
        path[at] = '/';
        memcpy(path + at + 1, name, len);
        return path;
}

static bool is_rival(const struct unique_losses_search *s, const struct unique *u,
                     const struct home *home, uint32_t mode) {
        cleanup_free char *path = path_in(home, u->name, strlen(u->name));

        return rule_shaper_share_unique(s->rules, u->path, u->mode, path, mode);
}

static bool tree_has_name(const struct unique_losses_search *s, const struct tree *t,
                          const struct unique *u) {
        for (guint i = 0; i < s->homes->len; i++) {
                const struct home *home = home_at(s, i);
                struct attr attr;
                uint64_t ino;
                if (home->tree == t &&
                    tree_lookup(t, home->ino, u->name, strlen(u->name), &ino) == 0 &&
                    tree_getattr(t, ino, &attr) == 0 && is_rival(s, u, home, attr.mode))
                        return true;
        }
        return false;
}

/* The touches may begin before the fork, so the directory must show a lost change too. */
static const struct fork_span *our_change_in(const struct fork *f, const struct home *home) {
        struct attr dir;

        if (tree_getattr(f->ours.state->tree, home->ino, &dir) < 0) /* we have removed it */
                return &f->ours.spans[f->ours.n_spans - 1];
        return fork_changed(&f->ours, &dir);
}

/* Our change in a directory from which both sides have taken the name, or null. They have not
 * taken it from `their_dir`, where they still have it; that is 0 if they have it nowhere. */
static const struct fork_span *taken_by_both(const struct unique_losses_search *s,
                                             const struct unique *u, uint64_t their_dir) {
        for (guint i = 0; i < s->homes->len; i++) {
                const struct home *home = home_at(s, i);
                const uint64_t key = touch_key_name(home->ino, u->name, strlen(u->name));
                if (home->ino == their_dir || !g_hash_table_contains(s->touched, &key) ||
                    !fork_both_may_have_touched(s->fork, key) || !is_rival(s, u, home, u->mode))
                        continue;
                const struct fork_span *span = our_change_in(s->fork, home);
                if (span)
                        return span;
        }
        return nullptr;
}

static void contest_if_they_removed(const struct unique_losses_search *s,
                                    struct discarded_item *item) {
        if (item->kind != DISCARDED_ENTRY || item->contested ||
            !rule_shaper_is_unique(s->rules, item->path, item->attr.mode))
                return;
        const struct unique u = {item->path, strrchr(item->path, '/') + 1, item->attr.mode};
        item->contested =
                !tree_has_name(s, s->fork->theirs.state->tree, &u) && taken_by_both(s, &u, 0);
}

static bool list_if_we_removed(void *ctx, uint64_t, const char *name, size_t len, uint64_t ino,
                               uint32_t mode) {
        struct unique_losses_search *s = ctx;
        const struct fork *f = s->fork;
        cleanup_free char *path = path_in(s->reading, name, len);
        const struct unique u = {path, strrchr(path, '/') + 1, mode};
        struct attr attr;

        if (g_hash_table_contains(s->listed, path) || tree_has_name(s, f->ours.state->tree, &u))
                return true;
        const struct fork_span *span = taken_by_both(s, &u, s->reading->ino);
        if (!span || tree_getattr(f->theirs.state->tree, ino, &attr) < 0)
                return true;
        struct discarded_item *item = discarded_add(s->list);
        /* It is proven that we have removed the name, but not that this is the same file. */
        *item = (struct discarded_item){.kind = DISCARDED_REMOVAL,
                                        .certainty = CERTAINTY_ESTIMATED,
                                        .contested = true,
                                        .path = xstrdup(path),
                                        .attr = attr,
                                        .operation = S_ISDIR(mode) ? OP_RMDIR : OP_UNLINK,
                                        .pos = span->pos,
                                        .node = span->node};
        g_hash_table_add(s->listed, item->path);
        return true;
}

void unique_losses_find(const struct fork *f, struct discarded *list) {
        const struct tree *theirs = f->theirs.state->tree;
        CLEANUP(rule_shaper_freep) struct rule_shaper *rules = rule_shaper_of_tree(theirs);
        g_autoptr(GArray) homes = g_array_new(false, false, sizeof(struct home));
        g_autoptr(GHashTable) touched = g_hash_table_new(g_int64_hash, g_int64_equal);
        g_autoptr(GHashTable) listed = g_hash_table_new(g_str_hash, g_str_equal);
        struct unique_losses_search s = {.fork = f,
                                         .list = list,
                                         .rules = rules,
                                         .homes = homes,
                                         .touched = touched,
                                         .listed = listed};

        g_array_set_clear_func(homes, home_done);
        add_side(&s, f->theirs.state);
        add_side(&s, f->ours.state);
        if (homes->len == 0 || f->ours.n_spans == 0)
                return;
        for (size_t i = 0; i < list->n; i++) {
                contest_if_they_removed(&s, &list->items[i]);
                g_hash_table_add(listed, list->items[i].path);
        }
        for (guint i = 0; i < homes->len && home_at(&s, i)->tree == theirs; i++) {
                s.reading = home_at(&s, i);
                (void)tree_readdir(theirs, s.reading->ino, FIRST_COOKIE, list_if_we_removed,
                                   &s); /* it is a directory */
        }
}
