/* losses.c: compares the two trees of a fork (fork.h) path by path. The walk is breadth first,
 * because a tree may be of any depth.
 *
 * It asks two questions about each path that differs. May we have changed it? Then it is listed,
 * so that nothing is lost. Does anything prove that? If not, the item is an estimate. */
#include "fork.h"

#include "core/rule.h"
#include "unique_losses.h"

#include <string.h>
#include <sys/stat.h>

/* A path, with what each side has there. */
struct path_pair {
        size_t parent;    /* index into the walk's directories */
        const char *name; /* borrowed from a tree */
        size_t name_len;
        struct attr ours, theirs; /* ino 0: nothing */
        /* Our change that moved this directory, or one above it, here or away. */
        const struct fork_span *moved;
        /* Proven if the fork is exact: */
        bool original; /* they have the inode here that was here at the fork, or still none */
        bool placed;   /* we have put our inode here since */
        size_t item;   /* 1 + its index in the list; 0: not listed */
};

struct losses_walk {
        const struct fork *fork;
        const struct tree *ours, *theirs;
        struct path_pair *dirs; /* the root comes first */
        size_t n_dirs, current;
        struct path_pair *links; /* every name of our inodes that have several */
        size_t n_links;
        struct discarded *list;
};

static void push_pair(struct path_pair **pairs, size_t *count, const struct path_pair *p) {
        size_t n = (*count)++;

        if ((n & (n - 1)) == 0)
                *pairs = xrealloc(*pairs, (n ? 2 * n : 1) * sizeof(**pairs));
        (*pairs)[n] = *p;
}

static void push_dir(struct losses_walk *w, const struct path_pair *p) {
        push_pair(&w->dirs, &w->n_dirs, p);
}

static char *pair_path(const struct losses_walk *w, const struct path_pair *p) {
        size_t len = 0;

        for (const struct path_pair *q = p; q->name; q = &w->dirs[q->parent])
                len += 1 + q->name_len;
        char *path = xcalloc(len + 2, 1);
        path[0] = '/';
        for (const struct path_pair *q = p; q->name; q = &w->dirs[q->parent]) {
                len -= q->name_len;
                memcpy(path + len, q->name, q->name_len);
                path[--len] = '/';
        }
        return path;
}

static struct attr attr_of(const struct tree *t, uint64_t ino) {
        struct attr attr;
        return tree_getattr(t, ino, &attr) == 0 && attr.nlink > 0 ? attr : (struct attr){0};
}

static struct attr child_of(const struct tree *t, const struct attr *dir, const char *name,
                            size_t len) {
        uint64_t ino;
        return tree_lookup(t, dir->ino, name, len, &ino) == 0 ? attr_of(t, ino) : (struct attr){0};
}

static struct blob *content_of(const struct tree *t, const struct attr *attr) {
        struct tree_inode_state inode;
        return tree_inode_state(t, attr->ino, &inode) == 0 ? inode.content : NULL;
}

static struct enc xattrs_of(const struct tree *t, const struct attr *attr) {
        struct enc e;

        enc_init(&e, 2 * LIMIT_XATTR_INODE + LIMIT_XATTR_VALUE);
        errint_t r = tree_xattrs_encode(t, attr->ino, &e);
        POST(r == 0);
        return e;
}

static bool is_contested(const struct losses_walk *w, const struct path_pair *p) {
        return p->theirs.ino != 0 && fork_changed(&w->fork->theirs, &p->theirs);
}

/* The kind of operation that would make their version ours; OP_NOTHING if they are equal. */
static enum op_kind difference(const struct losses_walk *w, const struct path_pair *p) {
        const struct attr *a = &p->ours, *b = &p->theirs;

        if ((a->mode & S_IFMT) != (b->mode & S_IFMT) || a->rdev != b->rdev)
                return OP_CREATE;
        if (!blob_equal(content_of(w->ours, a), content_of(w->theirs, b)))
                return OP_WRITE;
        if (a->mode != b->mode || a->uid != b->uid || a->gid != b->gid)
                return OP_SETATTR;
        CLEANUP(enc_done) struct enc x = xattrs_of(w->ours, a);
        CLEANUP(enc_done) struct enc y = xattrs_of(w->theirs, b);
        if (x.len != y.len || (x.len > 0 && memcmp(x.data, y.data, x.len) != 0))
                return OP_SETXATTR;
        if (!S_ISDIR(a->mode) && a->ino != b->ino && a->nlink + b->nlink > 2 && !is_contested(w, p))
                return OP_LINK;
        /* If both sides wrote the same bytes, the times are not worth a conflict. */
        bool touched = a->mtime.sec != b->mtime.sec || a->mtime.nsec != b->mtime.nsec;
        return touched && !S_ISDIR(a->mode) && !is_contested(w, p) ? OP_SETATTR : OP_NOTHING;
}

static bool name_touched(const struct losses_walk *w, const struct attr *dir,
                         const struct path_pair *p) {
        return p->name && fork_touched(w->fork, touch_key_name(dir->ino, p->name, p->name_len));
}

/* --- proofs */

/* A change of a name stamps both the directory and the inode. */
static bool is_original(const struct losses_walk *w, const struct path_pair *p) {
        const struct path_pair *dir = &w->dirs[p->parent];

        return dir->original &&
               (!S_ISDIR(dir->theirs.mode) || !is_contested(w, dir) ||
                (p->theirs.ino != 0 && !is_contested(w, p)) ||
                (p->theirs.ino == p->ours.ino && p->ours.ino < w->fork->shared_ino) ||
                fork_they_left_name(w->fork, touch_key_name(dir->theirs.ino, p->name, p->name_len),
                                    p->theirs.ino != 0 ? &p->theirs : &p->ours));
}

static bool is_placed(const struct losses_walk *w, const struct path_pair *p) {
        const struct path_pair *dir = &w->dirs[p->parent];

        return dir->placed || name_touched(w, &dir->ours, p) ||
               !fork_may_share(w->fork, p->ours.ino) ||
               (p->original && p->ours.ino != p->theirs.ino);
}

/* Without lineages: they never gave out the number, or gave it to a file that was made at another
 * time. A program can set that time, so it counts only where nothing would be replaced. */
static bool is_new(const struct losses_walk *w, const struct path_pair *p) {
        const struct attr other = attr_of(w->theirs, p->ours.ino);
        struct tree_usage usage;

        tree_usage(w->theirs, &usage);
        return p->ours.ino >= usage.next_ino || (p->theirs.ino == 0 && other.ino != 0 &&
                                                 timestamp_cmp(other.atime, p->ours.atime) != 0);
}

static bool entry_is_proven(const struct losses_walk *w, const struct path_pair *p) {
        const struct fork *f = w->fork;

        if (!fork_is_exact(f))
                return is_new(w, p);
        return p->placed || (p->original && !is_contested(w, p)) ||
               fork_touched(f, touch_key_inode(p->ours.ino)) ||
               (!S_ISDIR(p->ours.mode) && fork_stamped(f, p->ours.ctime) &&
                fork_stamped(f, p->ours.mtime));
}

static bool removal_is_proven(const struct losses_walk *w, const struct path_pair *p) {
        const struct path_pair *dir = &w->dirs[p->parent];
        bool moved_along = child_of(w->ours, &dir->theirs, p->name, p->name_len).ino != 0;

        return fork_is_exact(w->fork) && dir->original &&
               (p->original || moved_along || name_touched(w, &dir->theirs, p));
}

/* The fork may have come between the creation or truncation of a file and its content. And path
 * rules are saved with the root, but are not applied with it. */
static bool may_be_partial(const struct path_pair *p, const struct discarded_item *item) {
        if (p->ours.ino == INO_ROOT)
                return item->operation == OP_SETXATTR && item->xattrs_len > 0 &&
                       memmem(item->xattrs, item->xattrs_len, RULE_XATTR, strlen(RULE_XATTR));
        return item->has_caller && S_ISREG(p->ours.mode) && p->ours.size == 0 && p->theirs.size > 0;
}

/* A record holds all of a file. If both sides changed an old one, it must not bring back the
 * content or the access that only they changed. touch(1) sets both times, a write only one. */
static bool may_undo_theirs(const struct losses_walk *w, const struct path_pair *p,
                            enum op_kind differs) {
        const struct attr *a = &p->ours, *b = &p->theirs;

        if (differs != OP_WRITE || !is_contested(w, p) || !fork_may_share(w->fork, a->ino) ||
            (p->placed && a->ino != b->ino))
                return false;
        bool wrote = fork_changed(&w->fork->ours, &(struct attr){.ctime = a->mtime}) &&
                     timestamp_cmp(a->atime, a->mtime) != 0;
        return !wrote || (a->mode & ~b->mode) || a->uid != b->uid || a->gid != b->gid;
}

static enum certainty certainty_of(const struct fork_span *span, bool proven) {
        return proven && !(span && span->overlay) ? CERTAINTY_KNOWN : CERTAINTY_ESTIMATED;
}

/* --- the list */

/* They have removed the file, or moved it away. Our inode cannot tell, as a save may replace it. */
static bool they_took_name(const struct losses_walk *w, const struct path_pair *p) {
        const uint64_t dir = w->dirs[p->parent].theirs.ino;

        return p->theirs.ino == 0 && !S_ISDIR(p->ours.mode) &&
               fork_they_touched(w->fork, touch_key_name(dir, p->name, p->name_len));
}

/* Without a span, the item is a precaution. */
static struct discarded_item *add_item(struct losses_walk *w, enum discarded_kind kind, char *path,
                                       enum op_kind operation, const struct fork_span *span) {
        struct discarded_item *item = discarded_add(w->list);

        item->kind = kind;
        item->path = path;
        item->precaution = !span;
        item->operation = span && span->single ? span->operation : operation;
        item->pos = span ? span->pos : w->list->pos;
        if (span) {
                item->node = span->node;
                item->has_caller = span->single;
                item->caller = span->caller;
        }
        return item;
}

static void add_entry(struct losses_walk *w, struct path_pair *p, enum op_kind operation,
                      const struct fork_span *span) {
        struct discarded_item *item =
                add_item(w, DISCARDED_ENTRY, pair_path(w, p), operation, span);
        struct enc xattrs = xattrs_of(w->ours, &p->ours);

        p->item = w->list->n;
        item->contested =
                is_contested(w, p) || they_took_name(w, p) ||
                (p->ours.ino < w->fork->shared_ino && !attr_of(w->theirs, p->ours.ino).ino);
        item->attr = p->ours;
        item->content = blob_ref(content_of(w->ours, &p->ours));
        item->xattrs = xattrs.data;
        item->xattrs_len = xattrs.len;
        item->certainty = certainty_of(span, entry_is_proven(w, p) && !may_be_partial(p, item) &&
                                                     !may_undo_theirs(w, p, operation));
}

/* Restoring a path needs the directories above it that their side lacks. */
static void add_parents(struct losses_walk *w, const struct fork_span *span) {
        cleanup_free size_t *missing = NULL;
        size_t n = 0;

        for (size_t i = w->current; !S_ISDIR(w->dirs[i].theirs.mode); i = w->dirs[i].parent) {
                size_t item = w->dirs[i].item;
                if (item == 0) {
                        missing = xrealloc(missing, (n + 1) * sizeof(*missing));
                        missing[n++] = i;
                } else if (span && w->list->items[item - 1].precaution) {
                        w->list->items[item - 1].precaution = false;
                } else {
                        break;
                }
        }
        while (n > 0)
                add_entry(w, &w->dirs[missing[--n]], OP_CREATE, span);
}

static void compare(struct losses_walk *w, struct path_pair *p, const struct fork_span *span) {
        enum op_kind operation = span || w->fork->ours.estimated ? difference(w, p) : OP_NOTHING;

        if (operation == OP_NOTHING)
                return;
        add_parents(w, span);
        add_entry(w, p, operation, span);
}

/* A new ctime alone may come from an entry of the directory, or from another hard link. */
static const struct fork_span *changed_by(const struct losses_walk *w, const struct path_pair *p) {
        const struct fork_span *span = fork_changed(&w->fork->ours, &p->ours);

        if (span && fork_tracks(w->fork, &p->ours) &&
            !fork_touched(w->fork, touch_key_inode(p->ours.ino)) &&
            !name_touched(w, &w->dirs[p->parent].ours, p))
                return NULL;
        return span;
}

static bool visit_ours(void *ctx, uint64_t cookie, const char *name, size_t len, uint64_t ino,
                       uint32_t mode) {
        struct losses_walk *w = ctx;
        const struct path_pair *dir = &w->dirs[w->current];
        struct path_pair p = {.parent = w->current,
                              .name = name,
                              .name_len = len,
                              .ours = attr_of(w->ours, ino),
                              .theirs = child_of(w->theirs, &dir->theirs, name, len),
                              .moved = dir->moved};
        const struct fork_span *span = changed_by(w, &p);

        (void)cookie;
        p.original = is_original(w, &p);
        p.placed = (span || p.moved) && is_placed(w, &p);
        /* A rename stamps the inode and its new directory, but nothing below the inode. */
        if (span && p.ours.ino != p.theirs.ino &&
            (fork_tracks(w->fork, &p.ours) ? name_touched(w, &dir->ours, &p)
                                           : fork_changed(&w->fork->ours, &dir->ours) != NULL))
                p.moved = span;
        compare(w, &p, span ? span : p.moved);
        if (!S_ISDIR(mode) && p.ours.nlink > 1)
                push_pair(&w->links, &w->n_links, &p);
        if (S_ISDIR(mode) || (S_ISDIR(p.theirs.mode) && (p.moved || w->fork->ours.estimated)))
                push_dir(w, &p);
        return true;
}

/* We gave out its number, and not to another file as far as the access time tells. */
static bool may_have_had(const struct losses_walk *w, const struct attr *theirs) {
        const struct attr ours = attr_of(w->ours, theirs->ino);
        struct tree_usage usage;

        tree_usage(w->ours, &usage);
        return fork_may_share(w->fork, theirs->ino) ||
               (theirs->ino < MIN_OF(w->fork->unsure_ino, usage.next_ino) &&
                (ours.ino == 0 || timestamp_cmp(ours.atime, theirs->atime) == 0));
}

/* A path that only they have: did we remove it, or did they add it? */
static const struct fork_span *removed_by(const struct losses_walk *w, const struct path_pair *p) {
        const struct path_pair *dir = &w->dirs[p->parent];
        struct attr elsewhere = attr_of(w->ours, p->theirs.ino);
        const struct fork_span *span =
                dir->moved ? dir->moved : fork_changed(&w->fork->ours, &dir->ours);

        if (!span || name_touched(w, &dir->ours, p))
                return span;
        if (dir->moved && name_touched(w, &dir->theirs, p))
                return span; /* before we removed or moved the directory */
        const uint64_t along = child_of(w->ours, &dir->theirs, p->name, p->name_len).ino;
        if (dir->moved && along != 0 &&
            (fork_may_share(w->fork, p->theirs.ino) ||
             (along == p->theirs.ino && along < w->fork->unsure_ino)))
                return span; /* it moved with the directory */
        if (fork_tracks(w->fork, &p->theirs))
                return NULL;
        if (!may_have_had(w, &p->theirs) && is_contested(w, p))
                return NULL;
        if (dir->moved)
                return dir->moved;
        if (elsewhere.ino != 0 && !fork_changed(&w->fork->ours, &elsewhere))
                return NULL;
        return span;
}

/* Without both lineages, we may have removed any inode whose number we had given out. */
static bool may_have_removed(const struct losses_walk *w, const struct path_pair *p) {
        struct tree_usage usage;

        tree_usage(w->ours, &usage);
        return (w->fork->ours.estimated || w->fork->theirs.estimated) && p->ours.ino == 0 &&
               p->theirs.ino < usage.next_ino;
}

static bool visit_theirs(void *ctx, uint64_t cookie, const char *name, size_t len, uint64_t ino,
                         uint32_t mode) {
        struct losses_walk *w = ctx;
        struct path_pair p = {.parent = w->current,
                              .name = name,
                              .name_len = len,
                              .ours = child_of(w->ours, &w->dirs[w->current].ours, name, len),
                              .theirs = attr_of(w->theirs, ino)};

        (void)cookie;
        p.moved = p.ours.ino == 0 ? removed_by(w, &p) : NULL;
        if (!p.moved && !may_have_removed(w, &p))
                return true;
        struct discarded_item *item = add_item(w, DISCARDED_REMOVAL, pair_path(w, &p),
                                               S_ISDIR(mode) ? OP_RMDIR : OP_UNLINK, p.moved);
        p.original = is_original(w, &p);
        item->certainty = certainty_of(p.moved, removal_is_proven(w, &p));
        item->attr = p.theirs;
        item->contested = is_contested(w, &p);
        if (S_ISDIR(mode))
                push_dir(w, &p);
        return true;
}

#define ORDER(a, b) (((a) > (b)) - ((a) < (b)))

/* By inode. Names that are not listed come first, led by those that their side still has. */
static int link_order(const void *x, const void *y) {
        const struct path_pair *a = x, *b = y;

        if (a->ours.ino != b->ours.ino)
                return ORDER(a->ours.ino, b->ours.ino);
        if (a->item != b->item)
                return ORDER(a->item, b->item);
        if ((a->theirs.ino == a->ours.ino) != (b->theirs.ino == b->ours.ino))
                return a->theirs.ino == a->ours.ino ? -1 : 1;
        if (a->parent != b->parent)
                return ORDER(a->parent, b->parent);
        int order = memcmp(a->name, b->name, MIN_OF(a->name_len, b->name_len));
        return order != 0 ? order : ORDER(a->name_len, b->name_len);
}

/* Gives each listed hard link another name of its inode, to which it can be linked again. */
static void name_hard_links(struct losses_walk *w) {
        if (w->n_links == 0)
                return;
        qsort(w->links, w->n_links, sizeof(*w->links), link_order);
        for (size_t i = 0, first = 0; i < w->n_links; i++) {
                const struct path_pair *p = &w->links[i];
                if (p->ours.ino != w->links[first].ours.ino)
                        first = i;
                size_t other = i == first ? i + 1 : first;
                if (p->item > 0 && other < w->n_links && w->links[other].ours.ino == p->ours.ino)
                        w->list->items[p->item - 1].hard_link = pair_path(w, &w->links[other]);
        }
}

static const struct fork_span *setting_changed(const struct fork_side *side,
                                               const struct setting_info *info) {
        const struct setting_change *change = tree_setting_change(side->state->tree, info);
        return change ? fork_changed(side, &(struct attr){.ctime = change->time}) : NULL;
}

static void compare_setting(struct losses_walk *w, const struct setting_info *info) {
        const struct fork_span *span = setting_changed(&w->fork->ours, info);
        uint64_t value = settings_get(tree_settings(w->ours), info);
        bool precaution = w->fork->ours.estimated && tree_setting_change(w->ours, info);

        if (strcmp(info->name, FEATURE_LEVEL_NAME) == 0) /* the next operation raises it again */
                return;
        if ((!span && !precaution) || value == settings_get(tree_settings(w->theirs), info))
                return;
        struct discarded_item *item =
                add_item(w, DISCARDED_SETTING, xstrdup(info->name), OP_SETTING, span);
        discarded_set_value(item, tree_settings(w->ours), info);
        item->contested = setting_changed(&w->fork->theirs, info) != NULL;
        item->certainty = certainty_of(span, fork_is_exact(w->fork) &&
                                                     tree_setting_change(w->ours, info)->seq >
                                                             w->fork->shared_seq);
}

struct discarded *losses_find(const struct fork *f) {
        struct losses_walk w = {.fork = f,
                                .ours = f->ours.state->tree,
                                .theirs = f->theirs.state->tree,
                                .list = NEW(struct discarded)};

        w.list->pos = f->ours.state->pos;
        w.list->base.pos = f->theirs.state->pos;
        if (f->ours.n_spans == 0 && !f->ours.estimated)
                return w.list;
        for (size_t i = 0; i < settings_count(); i++)
                compare_setting(&w, settings_info(i));
        push_dir(&w, &(struct path_pair){.ours = attr_of(w.ours, INO_ROOT),
                                         .theirs = attr_of(w.theirs, INO_ROOT),
                                         .original = true});
        compare(&w, &w.dirs[0], changed_by(&w, &w.dirs[0]));
        for (; w.current < w.n_dirs; w.current++) {
                /* One side may have no directory here, and then has nothing to visit. */
                (void)tree_readdir(w.ours, w.dirs[w.current].ours.ino, FIRST_COOKIE, visit_ours,
                                   &w);
                (void)tree_readdir(w.theirs, w.dirs[w.current].theirs.ino, FIRST_COOKIE,
                                   visit_theirs, &w);
        }
        name_hard_links(&w);
        unique_losses_find(f, w.list);
        free(w.links);
        free(w.dirs);
        return w.list;
}
