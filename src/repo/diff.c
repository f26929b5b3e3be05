/* diff.c: see repo/diff.h. */
#include "repo/diff.h"

#include <sys/stat.h>

struct named {
        char *path;
        const struct image_inode *inode;
};

static int named_by_path(const void *a, const void *b) {
        return strcmp(((const struct named *)a)->path, ((const struct named *)b)->path);
}

static void named_done(void *n) {
        g_free(((struct named *)n)->path);
}

static GArray *sorted_paths(const struct snapshot *s) {
        GArray *all = g_array_new(FALSE, FALSE, sizeof(struct named));
        g_array_set_clear_func(all, named_done);
        for (size_t i = 0; i < snapshot_paths(s); i++) {
                const struct snapshot_inode *inode = snapshot_path(s, i)->inode;
                if (inode)
                        (void)g_array_append_vals(
                                all, &(struct named){snapshot_path_text(s, i), &inode->image}, 1);
        }
        g_array_sort(all, named_by_path);
        return all;
}

/* DIFF_KINDS: no difference. */
static enum diff_change compare(const struct image_inode *x, const struct image_inode *y) {
        const struct attr *a = &x->attr;
        const struct attr *b = &y->attr;
        if ((a->mode ^ b->mode) & S_IFMT)
                return DIFF_TYPE;
        if (a->size != b->size || a->rdev != b->rdev || !hash128_equal(x->digest, y->digest))
                return DIFF_CONTENT;
        bool same_time = S_ISDIR(a->mode) ||
                         (a->mtime.sec == b->mtime.sec && a->mtime.nsec == b->mtime.nsec);
        bool same_xattrs =
                x->xattrs_len == y->xattrs_len && memcmp(x->xattrs, y->xattrs, x->xattrs_len) == 0;
        bool same_access = a->mode == b->mode && a->uid == b->uid && a->gid == b->gid &&
                           (S_ISDIR(a->mode) || a->nlink == b->nlink);
        return same_time && same_xattrs && same_access ? DIFF_KINDS : DIFF_METADATA;
}

void snapshot_diff(const struct snapshot *from, const struct snapshot *to, diff_fn fn, void *ctx) {
        g_autoptr(GArray) old = sorted_paths(from);
        g_autoptr(GArray) new = sorted_paths(to);
        const struct named *a = &g_array_index(old, struct named, 0);
        const struct named *b = &g_array_index(new, struct named, 0);

        for (guint i = 0, k = 0; i < old->len || k < new->len;) {
                int order = i == old->len ? 1 : k == new->len ? -1 : named_by_path(&a[i], &b[k]);
                const struct named *shown = order < 0 ? &a[i] : &b[k];
                enum diff_change change = order < 0   ? DIFF_REMOVED
                                          : order > 0 ? DIFF_ADDED
                                                      : compare(a[i].inode, b[k].inode);
                if (change != DIFF_KINDS)
                        fn(ctx, change, shown->path, S_ISDIR(shown->inode->attr.mode));
                i += order <= 0;
                k += order >= 0;
        }
}
