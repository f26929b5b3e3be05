/* lazy_paths.c: see lazy_paths.h. */
#include "lazy_paths.h"

#include "base/hold.h"
#include "core/op_traits.h"
#include "store/lazy_names.h"
#include <glib.h>
#include <string.h>
#include <sys/stat.h>

struct lazy_paths {
        _Atomic bool any;
        pthread_mutex_t lock; /* guards all below */
        char *given;          /* NULL: never set */
        char *rooted;         /* the same patterns without the mount point */
        char *mountpoint;
};

struct lazy_paths *lazy_paths_new(void) {
        struct lazy_paths *z = NEW(struct lazy_paths);

        (void)pthread_mutex_init(&z->lock, NULL);
        return z;
}

static void free_texts(struct lazy_paths *z) {
        g_free(z->given);
        g_free(z->rooted);
        g_free(z->mountpoint);
}

void lazy_paths_free(struct lazy_paths *z) {
        if (!z)
                return;
        free_texts(z);
        (void)pthread_mutex_destroy(&z->lock);
        free(z);
}

bool lazy_paths_set(struct lazy_paths *z, const char *patterns, const char *mountpoint) {
        HOLD(&z->lock);
        const bool changed = g_strcmp0(z->given, patterns) != 0;
        free_texts(z);
        z->given = g_strdup(patterns);
        z->mountpoint = g_canonicalize_filename(mountpoint, "/");
        z->rooted = lazy_names_rooted(patterns, z->mountpoint);
        z->any = patterns[0] != '\0';
        return changed;
}

/* As for history_exclude, a directory of the tree with the mount's path takes precedence. */
static const char *patterns_for(const struct lazy_paths *z, const struct tree *t) {
        struct path_state found = {0};

        if (strcmp(z->given, z->rooted) != 0)
                tree_path_state(t, z->mountpoint, &found);
        return S_ISDIR(found.mode) ? z->given : z->rooted;
}

static bool path_is_lazy(const char *patterns, const struct tree *t, const char *path) {
        return lazy_names_match(patterns, tree_settings(t)->temp_names, path);
}

static bool entry_is_lazy(const char *patterns, const struct tree *t, uint64_t dir,
                          const char *name) {
        char path[LIMIT_PATH + LIMIT_NAME + 2];

        if (tree_path(t, dir, path, LIMIT_PATH) < 0)
                return false;
        char *last = path + (path[1] ? strlen(path) : 0);
        *last++ = '/';
        (void)g_strlcpy(last, name, LIMIT_NAME + 1);
        return path_is_lazy(patterns, t, path);
}

static bool inode_is_lazy(const char *patterns, const struct tree *t, uint64_t ino) {
        char name[LIMIT_NAME + 1];
        uint64_t dir = 0;
        struct attr a;

        return tree_getattr(t, ino, &a) == 0 && (S_ISDIR(a.mode) || a.nlink == 1) &&
               tree_name(t, ino, &dir, name) >= 0 && entry_is_lazy(patterns, t, dir, name);
}

static bool is_entry(const struct change *c) {
        return c->kind == CHANGE_ENTRY_ADD || c->kind == CHANGE_ENTRY_DEL;
}

/* A directory's times change with its entries, and an inode goes with its last one. */
static bool follows_from_entry(const struct change_set *part, const struct change *c) {
        for (size_t i = 0; c->kind == CHANGE_ATTR && !c->rights && i < part->n; i++)
                if (is_entry(&part->items[i]) && part->items[i].parent == c->ino)
                        return true;
        return c->kind == CHANGE_INODE_GONE;
}

static bool change_is_lazy(const char *patterns, const struct tree *t, const struct change *c) {
        if (c->kind == CHANGE_SETTING || c->kind == CHANGE_LOG)
                return false;
        if (is_entry(c))
                return entry_is_lazy(patterns, t, c->parent, c->name);
        return inode_is_lazy(patterns, t, c->ino);
}

static bool operation_is_lazy(const char *patterns, const struct tree *t, const struct op *op,
                              const struct change_set *changes) {
        if (op_kind_has(op->kind, OP_EDITS_LOCKS))
                return (op->kind == OP_LOCK || op->kind == OP_UNLOCK) &&
                       inode_is_lazy(patterns, t, op->lock.ino);
        for (size_t i = 0; op->kind == OP_RENAME && i < changes->n; i++)
                if (is_entry(&changes->items[i]) && changes->items[i].is_dir)
                        return false;
        for (size_t i = 0; i < change_set_parts(changes); i++) {
                const struct change_set part = change_set_part(changes, i);
                for (size_t k = 0; k < part.n; k++)
                        if (!follows_from_entry(&part, &part.items[k]) &&
                            !change_is_lazy(patterns, t, &part.items[k]))
                                return false;
        }
        return true;
}

bool lazy_paths_match(struct lazy_paths *z, const struct tree *t, const char *path) {
        if (!z->any)
                return false;
        HOLD(&z->lock);
        return path_is_lazy(patterns_for(z, t), t, path);
}

static bool target_is_lazy(const char *patterns, const struct tree *t, const struct op *op) {
        if (op->kind == OP_WRITE)
                return inode_is_lazy(patterns, t, op->write.ino);
        g_autofree char *name = g_strndup(op->adopt.name.text, op->adopt.name.len);
        return entry_is_lazy(patterns, t, op->adopt.parent, name);
}

bool lazy_paths_expect(struct lazy_paths *z, struct shared_state *state, const struct op *op) {
        if (!z->any)
                return false;
        const struct state *s = shared_state_read(state);
        HOLD(&z->lock);
        const bool lazy = target_is_lazy(patterns_for(z, s->tree), s->tree, op);
        shared_state_done_read(state);
        return lazy;
}

bool lazy_paths_cover(struct lazy_paths *z, struct shared_state *state,
                      const struct repl_effect *f) {
        if (!z->any)
                return false;
        const struct state *s = shared_state_read(state);
        HOLD(&z->lock);
        const bool lazy = s->pos.seq == f->commit.pos.seq && /* else the names may have changed */
                          operation_is_lazy(patterns_for(z, s->tree), s->tree, f->commit.op,
                                            f->commit.changes);
        shared_state_done_read(state);
        return lazy;
}
