/* tree_versions.c: see core/versions.h and tree_versions.h. */
#include "tree_versions.h"

#include "core/moved_paths.h"

#include <stdio.h> /* RENAME_* */

#define PACK_FROM 1024u /* entries below a renamed directory; fewer get ordinary items */

/* A path that is built while walking. The root is "". */
struct versions_walk {
        struct version_list *list;
        size_t len;
        char path[LIMIT_PATH + 1];
};

bool versions_enabled(const struct settings *s) {
        return s->history != 0 && s->feature_level >= FEATURE_LEVEL_HISTORY;
}

uint64_t version_check(const struct blob *content) {
        return blob_size(content) > 0 ? blob_digest(content).lo : 0;
}

static struct blob *content_of(const struct inode *in) {
        return in && inode_has_content(in) ? in->content : NULL;
}

/* Reserved xattrs are the daemon's own, and sort before all others. */
static struct dec visible_xattrs(const struct inode *in) {
        static const char reserved[] = "coterie.";
        struct dec rest = {0};

        if (in->xattrs)
                dec_init(&rest, in->xattrs->data, in->xattrs->len);
        for (struct dec d = rest; dec_left(&d) > 0; rest = d) {
                size_t len = 0;
                const uint8_t *name = dec_bytes(&d, LIMIT_NAME, &len);
                if (len < strlen(reserved) || memcmp(name, reserved, strlen(reserved)) != 0)
                        break;
                (void)dec_bytes(&d, SIZE_MAX, &len); /* its value */
        }
        return rest;
}

static struct path_state state_of(const struct inode *in) {
        if (!in)
                return (struct path_state){0};
        const struct dec xattrs = visible_xattrs(in);
        return (struct path_state){.mode = in->mode,
                                   .uid = in->uid,
                                   .gid = in->gid,
                                   .rdev = in->rdev,
                                   .nlink = in->nlink,
                                   .mtime = {in->mtime_sec, in->mtime_nsec},
                                   .ino = in->ino,
                                   .size = blob_size(content_of(in)),
                                   .check = version_check(content_of(in)),
                                   .xattrs = dec_left(&xattrs) > 0 ? xattrs.p : NULL,
                                   .xattrs_len = dec_left(&xattrs)};
}

static unsigned differences(const struct path_state *a, const struct path_state *b) {
        bool same_xattrs =
                a->xattrs_len == b->xattrs_len &&
                (!a->xattrs || !b->xattrs || memcmp(a->xattrs, b->xattrs, a->xattrs_len) == 0);
        bool same_content = a->size == b->size && a->check == b->check && a->rdev == b->rdev;

        return (same_content ? 0u : VERSION_CONTENT) | (a->mode == b->mode ? 0u : VERSION_MODE) |
               (a->uid == b->uid && a->gid == b->gid ? 0u : VERSION_OWNER) |
               (same_xattrs ? 0u : VERSION_XATTRS);
}

bool path_state_equal(const struct path_state *a, const struct path_state *b) {
        return differences(a, b) == 0;
}

unsigned version_what(const struct path_state *was, const struct path_state *now) {
        if (was->mode == 0 || now->mode == 0)
                return was->mode != 0 ? VERSION_DELETED : now->mode != 0 ? VERSION_CREATED : 0;
        return differences(was, now) | (was->ino == now->ino ? 0u : VERSION_REPLACED);
}

static const struct inode *find_path(const struct tree *t, const char *path) {
        const struct inode *in = inode_find(t, INO_ROOT);

        while (in && path[0] == '/' && path[1] != '\0') {
                const char *name = path + 1, *slash = strchr(name, '/');
                size_t len = slash ? (size_t)(slash - name) : strlen(name);
                const struct entry *e = entry_find(t, in->ino, name, len);
                in = e ? e->child : NULL;
                path = name + len;
        }
        return in;
}

void tree_path_state(const struct tree *t, const char *path, struct path_state *ret) {
        *ret = state_of(find_path(t, path));
}

/* --- items */

static void item_done(struct version_item *n) {
        free(n->path); /* the xattrs are in the same allocation */
        blob_unref(n->content);
        blob_unref(n->after);
}

void version_list_done(struct version_list *l) {
        for (size_t i = 0; i < l->n; i++)
                item_done(&l->items[i]);
        free(l->items);
        moved_paths_free(l->moved);
        free(l->grants);
        *l = (struct version_list){0};
}

static struct version_item *record(struct versions_walk *w, const struct inode *was) {
        struct version_list *l = w->list;
        size_t len = MAX_OF(w->len, (size_t)1);

        if (l->n == l->cap) {
                l->cap = l->cap > 0 ? l->cap + l->cap / 2 : 4;
                l->items = xrealloc(l->items, l->cap * sizeof(*l->items));
        }
        struct version_item *n = &l->items[l->n];
        *n = (struct version_item){
                .was = state_of(was), .content = blob_ref(content_of(was)), .order_ = l->n};
        l->n++;
        n->path = xmalloc(len + 1 + n->was.xattrs_len);
        memcpy(n->path, w->len > 0 ? w->path : "/", len);
        n->path[len] = '\0';
        if (n->was.xattrs)
                n->was.xattrs = memcpy(n->path + len + 1, n->was.xattrs, n->was.xattrs_len);
        return n;
}

/* False: the path would be too long, which is recorded at its parent instead. */
static bool descend(struct versions_walk *w, const char *name, size_t len) {
        if (w->len + 1 + len > LIMIT_PATH) {
                record(w, NULL)->placeholder_ = true;
                return false;
        }
        w->path[w->len] = '/';
        memcpy(w->path + w->len + 1, name, len);
        w->len += 1 + len;
        return true;
}

static bool walk_to(struct versions_walk *w, const struct inode *dir) {
        size_t len = 0;
        bool fits = true;

        for (const struct inode *in = dir; in->names; in = in->names->parent)
                len += 1u + in->names->len;
        for (; len > LIMIT_PATH && dir->names; dir = dir->names->parent, fits = false)
                len -= 1u + dir->names->len;
        w->len = len;
        for (; dir->names; dir = dir->names->parent) {
                len -= 1u + dir->names->len;
                w->path[len] = '/';
                memcpy(w->path + len + 1, dir->names->name, dir->names->len);
        }
        if (!fits)
                record(w, NULL)->placeholder_ = true;
        return fits;
}

/* Iterates over the entries of `dir`, if it is a directory. Begin with *at = 0. */
static const struct entry *next_entry(const struct inode *dir, uint32_t *at) {
        if (!dir || !inode_is_dir(dir))
                return NULL;
        const struct ordvec *v = &dir->dir->entries;
        for (*at = MAX_OF(*at, v->head); *at < v->end;) {
                const struct entry *e = ordvec_at(v, (*at)++);
                if (e)
                        return e;
        }
        return NULL;
}

static void record_subtree(struct versions_walk *w, const struct inode *in, bool existed) {
        size_t len = w->len;
        uint32_t at = 0;

        (void)record(w, existed ? in : NULL);
        for (const struct entry *e; (e = next_entry(in, &at)); w->len = len)
                if (descend(w, e->name, e->len))
                        record_subtree(w, e->child, existed);
}

/* --- the rename of a large directory */

/* The names of a hard-linked file are left to pair_moves. */
static bool is_packed(const struct inode *in) {
        return inode_is_dir(in) || in->nlink == 1;
}

static void record_unpacked(struct versions_walk *w, const struct inode *dir, bool existed) {
        size_t len = w->len;
        uint32_t at = 0;

        for (const struct entry *e; (e = next_entry(dir, &at)); w->len = len) {
                if (!descend(w, e->name, e->len))
                        continue;
                if (!is_packed(e->child))
                        (void)record(w, existed ? e->child : NULL);
                record_unpacked(w, e->child, existed);
        }
}

static int by_name(const void *a, const void *b) {
        const struct entry *x = *(const struct entry *const *)a;
        const struct entry *y = *(const struct entry *const *)b;
        int order = memcmp(x->name, y->name, MIN_OF(x->len, y->len));

        return order != 0 ? order : x->len - y->len;
}

/* In the order of names, so that neighbors share a prefix here and a page in the database. */
static bool pack_below(struct moved_paths *m, const struct inode *dir, char *path, size_t len) {
        cleanup_free const struct entry **sorted =
                xcalloc(dir->dir->entries.live + 1u, sizeof(*sorted));
        size_t n = 0;
        uint32_t at = 0;

        for (const struct entry *e; (e = next_entry(dir, &at));)
                sorted[n++] = e;
        qsort(sorted, n, sizeof(*sorted), by_name);
        for (size_t i = 0; i < n; i++) {
                const struct entry *e = sorted[i];
                const struct path_state was = state_of(e->child);
                const size_t end = len + 1 + e->len;
                if (end > moved_paths_below_max(m))
                        return false;
                path[len] = '/';
                memcpy(path + len + 1, e->name, e->len);
                if (is_packed(e->child) && moved_paths_add(m, path, end, &was) < 0)
                        return false;
                if (inode_is_dir(e->child) && !pack_below(m, e->child, path, end))
                        return false;
        }
        return true;
}

/* A rule has changed something below the directory already, so the tree lacks its old state. */
static bool has_items_below(const struct versions_walk *w) {
        for (size_t i = 0; i < w->list->n; i++) {
                const char *path = w->list->items[i].path;
                if (strncmp(path, w->path, w->len) == 0 && path[w->len] == '/')
                        return true;
        }
        return false;
}

/* `from` is at the directory that is about to move. NULL: ordinary items have to do. */
static struct moved_paths *pack(const struct apply *a, struct versions_walk *from,
                                const struct inode *dir) {
        CLEANUP(version_list_done) struct version_list too_deep = {0};
        struct versions_walk to = {.list = &too_deep};
        const struct op_name *name = &a->op->rename.new_name;
        char below[LIMIT_PATH];

        if (has_items_below(from) || !walk_to(&to, inode_find(a->t, a->op->rename.new_parent)) ||
            !descend(&to, name->text, name->len))
                return NULL;
        from->path[from->len] = to.path[to.len] = '\0';
        CLEANUP(moved_paths_freep) struct moved_paths *m = moved_paths_new(from->path, to.path);
        if (!pack_below(m, dir, below, 0) || moved_paths_count(m) < PACK_FROM)
                return NULL;
        return steal_pointer(&m);
}

/* A directory that a rename replaces is empty, so one with entries is the one that moves. */
static bool is_moving(const struct apply *a, const struct inode *in) {
        return a->op->kind == OP_RENAME && !(a->op->rename.flags & RENAME_EXCHANGE) &&
               inode_is_dir(in) && in->dir->entries.live > 0;
}

/* --- what apply calls */

static bool walk_begin(struct versions_walk *w, struct apply *a) {
        if (!a->changes || !versions_enabled(&a->t->settings))
                return false;
        w->list = &a->changes->versions;
        w->len = 0;
        return true;
}

void versions_record_inode(struct apply *a, const struct inode *in) {
        struct versions_walk w;

        if (!walk_begin(&w, a))
                return;
        if (in->ino == INO_ROOT)
                (void)record(&w, in);
        for (const struct entry *e = in->names; e; e = e->next)
                if (walk_to(&w, e->parent) && descend(&w, e->name, e->len))
                        (void)record(&w, in);
}

void versions_record_entry(struct apply *a, const struct inode *parent, const struct op_name *name,
                           const struct inode *child, bool existed) {
        struct versions_walk w;

        if (!walk_begin(&w, a) || !walk_to(&w, parent) || !descend(&w, name->text, name->len))
                return;
        if (existed && is_moving(a, child))
                w.list->moved = pack(a, &w, child);
        if (w.list->moved && is_moving(a, child)) {
                (void)record(&w, existed ? child : NULL);
                record_unpacked(&w, child, existed);
        } else {
                record_subtree(&w, child, existed);
        }
}

/* --- finishing */

static int by_path_then_order(const void *a, const void *b) {
        const struct version_item *x = a, *y = b;
        int order = strcmp(x->path, y->path);

        if (order != 0)
                return order;
        if (x->placeholder_ != y->placeholder_)
                return x->placeholder_ ? 1 : -1;
        return x->order_ < y->order_ ? -1 : x->order_ > y->order_;
}

static int by_old_ino(const void *a, const void *b) {
        uint64_t x = (*(struct version_item *const *)a)->was.ino;
        uint64_t y = (*(struct version_item *const *)b)->was.ino;

        return x < y ? -1 : x > y;
}

/* An inode that left one path and came to another has moved. */
static void pair_moves(struct version_list *l, uint64_t lost_ino) {
        cleanup_free struct version_item **left = xcalloc(l->n, sizeof(*left));
        size_t n = 0;

        for (size_t i = 0; i < l->n; i++)
                if (l->items[i].what & (VERSION_DELETED | VERSION_REPLACED) &&
                    (lost_ino == 0 || l->items[i].was.ino < lost_ino))
                        left[n++] = &l->items[i];
        qsort(left, n, sizeof(*left), by_old_ino);
        for (size_t i = 0; i < l->n; i++) {
                struct version_item *to = &l->items[i];
                const struct version_item wanted = {.was.ino = to->ino_now}, *key = &wanted;
                if (!(to->what & (VERSION_CREATED | VERSION_REPLACED)))
                        continue;
                struct version_item **from = bsearch(&key, left, n, sizeof(*left), by_old_ino);
                if (!from)
                        continue;
                to->what |= VERSION_MOVED_IN;
                to->other = (*from)->path;
                if ((*from)->what & VERSION_DELETED) {
                        (*from)->what |= VERSION_MOVED_OUT;
                        (*from)->other = to->path;
                }
        }
}

static void compare_with_tree(struct version_item *n, const struct tree *t) {
        const struct path_state now = state_of(find_path(t, n->path));

        n->of_directory = S_ISDIR(n->was.mode) || S_ISDIR(now.mode);
        if (n->placeholder_) {
                n->what |= VERSION_TOO_DEEP;
                return;
        }
        n->what |= version_what(&n->was, &now);
        n->ino_now = now.ino;
        n->after = n->content ? blob_ref(content_of(inode_find(t, n->was.ino))) : NULL;
}

static void finish(struct version_list *l, const struct tree *t, uint64_t lost_ino) {
        size_t kept = 0;

        if (l->n > 1)
                qsort(l->items, l->n, sizeof(*l->items), by_path_then_order);
        for (size_t i = 0; i < l->n;) {
                struct version_item first = l->items[i++];
                for (; i < l->n && strcmp(l->items[i].path, first.path) == 0; i++) {
                        first.what |= l->items[i].placeholder_ ? VERSION_TOO_DEEP : 0u;
                        item_done(&l->items[i]);
                }
                compare_with_tree(&first, t);
                if (first.what != 0)
                        l->items[kept++] = first;
                else
                        item_done(&first);
        }
        l->n = kept;
        if (kept > 1)
                pair_moves(l, lost_ino);
}

void versions_finish(struct apply *a) {
        finish(&a->changes->versions, a->t, 0);
}

/* --- two trees */

struct trees {
        const struct tree *old, *now;
};

static const struct inode *child_named(const struct tree *t, const struct inode *dir,
                                       const struct entry *like) {
        const struct entry *e = dir ? entry_find(t, dir->ino, like->name, like->len) : NULL;
        return e ? e->child : NULL;
}

static void record_differences(struct versions_walk *w, const struct trees *t,
                               const struct inode *old, const struct inode *now) {
        const struct path_state a = state_of(old), b = state_of(now);
        size_t len = w->len;
        uint32_t at = 0;

        if (version_what(&a, &b) != 0)
                (void)record(w, old);
        for (const struct entry *e; (e = next_entry(old, &at)); w->len = len)
                if (descend(w, e->name, e->len))
                        record_differences(w, t, e->child, child_named(t->now, now, e));
        at = 0;
        for (const struct entry *e; (e = next_entry(now, &at)); w->len = len)
                if (!child_named(t->old, old, e) && descend(w, e->name, e->len))
                        record_subtree(w, e->child, false);
}

void versions_between(const struct tree *old, const struct tree *now, uint64_t lost_ino,
                      struct version_list *ret) {
        struct versions_walk w = {.list = ret};

        *ret = (struct version_list){0};
        record_differences(&w, &(struct trees){old, now}, inode_find(old, INO_ROOT),
                           inode_find(now, INO_ROOT));
        finish(ret, now, lost_ino);
}
