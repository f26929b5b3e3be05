/* target_write.c: see target_write.h.
 *
 * New files are first written to a work directory beside the target, so that a full disk stops an
 * installation before it has changed anything. One changed file is then one rename.
 *
 * Several changes have to appear at once, yet the directory must keep its inode for bind mounts,
 * watches and open descriptors. So a copy made of hard links takes the target's name for a moment,
 * the original is changed out of sight, and a second exchange brings it back. What other programs
 * do to the visible directory is mirrored to the other one around each exchange. A marker with the
 * copy's inode number tells a later call which of the two has the name.
 *
 * A target that cannot be exchanged, such as a mount point, is changed file by file. The record
 * `pending` of target.c covers that, and the time between two targets. */
#include "target_write.h"

#include "base/env.h"
#include "rollout/target_disk.h"

#include <stdio.h>
#include <unistd.h>

#define QUIET_MS    20U /* without a change by another program, before an exchange */
#define PATIENCE_MS 1000U

struct site {
        struct target_write *write;
        const char *root;
        char *work, *copy, *spare; /* the last two are in the first */
        GTree *changes;
};

/* --- planning */

static bool becomes_empty(const char *directory, GTree *changes) {
        g_autoptr(GPtrArray) names = NULL;
        bool empty = disk_list(directory, &names) == 0;

        for (guint i = 0; empty && i < names->len; i++) {
                g_autofree char *path = g_build_filename(directory, names->pdata[i], NULL);
                empty = g_tree_lookup(changes, path);
        }
        return empty;
}

static char *plan_path(const struct target_write *w, const char *path, GTree *changes) {
        const struct target_file *f = g_tree_lookup(w->wanted, path);
        const struct txn_node node = f ? f->node : (struct txn_node){0};
        DISK_STATE(local);

        if (w->only && !resolve_below(w->only, path) && !resolve_below(path, w->only))
                return NULL;
        errint_t r = disk_read(path, &local);
        if (r < 0 || (node.mode == local.node.mode && node.uid == local.node.uid &&
                      node.gid == local.node.gid && blob_equal(node.content, local.node.content)))
                return disk_problem(path, r);
        if (S_ISDIR(local.node.mode) && !S_ISDIR(node.mode) && !becomes_empty(path, changes))
                return f && f->source[0] ? disk_refusal(path, "a directory with local files is in "
                                                              "the way; move them elsewhere")
                                         : NULL;
        target_files_add(changes, path, &node, NULL);
        return NULL;
}

static GTree *all_files(const struct target_write *w) {
        GTree *all = g_tree_new_with_data(path_compare, NULL);
        GTree *const states[] = {w->installed, w->pending, w->wanted};

        for (size_t i = 0; i < G_N_ELEMENTS(states); i++)
                FOR_FILES (f, states[i])
                        g_tree_insert(all, f->path, (void *)(uintptr_t)f);
        return all;
}

char *target_write_plan(const struct target_write *w, GTree **ret) {
        g_autoptr(GTree) all = all_files(w);
        char *problem = NULL;

        *ret = target_files_new();
        FOR_FILES_BACKWARD (f, all)
                problem = problem ?: plan_path(w, f->path, *ret);
        return problem;
}

GPtrArray *target_write_roots(const struct target_write *w) {
        g_autoptr(GTree) all = all_files(w);
        GPtrArray *roots = g_ptr_array_new();

        FOR_FILES (f, all)
                if (roots->len == 0 || !path_is_below(f->path, roots->pdata[roots->len - 1]))
                        g_ptr_array_add(roots, f->path);
        return roots;
}

/* --- local files */

/* Saves the file that belongs at `path` and is now at `at`, unless Coterie has put it there. */
static char *save(struct target_write *w, const char *path, const char *at) {
        g_autofree char *to = g_strconcat(w->saved, path, NULL);
        GTree *const states[] = {w->installed, w->pending, w->wanted};
        DISK_STATE(local);
        DISK_STATE(earlier);
        errint_t r = disk_read(at, &local) ?: disk_read(to, &earlier);

        if (r < 0 || !local.node.mode || S_ISDIR(local.node.mode) ||
            (earlier.node.mode && blob_equal(local.node.content, earlier.node.content)))
                return disk_problem(path, r);
        for (size_t i = 0; i < G_N_ELEMENTS(states); i++)
                if (target_file_matches(g_tree_lookup(states[i], path), &local.node))
                        return NULL;
        local.node.xattrs_len = 0;
        local.node.mode &= ~(uint32_t)(S_ISUID | S_ISGID);
        r = disk_create_parents(to, 0700) ?: disk_remove(to);
        r = r ?: disk_create(to, &local.node) ?: disk_flush_parent(to);
        w->n_saved += r == 0 && !earlier.node.mode;
        return disk_problem(to, r);
}

/* Saves what only the directory that is out of sight has. */
static char *save_hidden(const struct site *s) {
        g_autoptr(GTree) scan = NULL;
        char *problem = disk_problem(s->copy, disk_scan(s->copy, &scan));

        for (GTreeNode *at = g_tree_node_first(scan); !problem && at; at = g_tree_node_next(at)) {
                g_autofree char *path = g_strconcat(s->root, g_tree_node_key(at), NULL);
                g_autofree char *hidden = g_strconcat(s->copy, g_tree_node_key(at), NULL);
                if (disk_stat(path).stx_ino != *(uint64_t *)g_tree_node_value(at))
                        problem = save(s->write, path, hidden);
        }
        return problem;
}

/* --- exchanging */

static char *marker_of(const struct site *s, const char *directory) {
        return g_strdup_printf("%s/copy-is-%llu", s->work,
                               (unsigned long long)disk_stat(directory).stx_ino);
}

static bool is_exchanged(const struct site *s) {
        g_autofree char *marker = marker_of(s, s->root);

        return disk_stat(marker).stx_mode != 0;
}

static errint_t flush_directories(const char *root, GTree *scan) {
        errint_t r = 0;

        for (GTreeNode *at = g_tree_node_first(scan); r == 0 && at; at = g_tree_node_next(at)) {
                g_autofree char *path = g_strconcat(root, g_tree_node_key(at), NULL);
                if (*(uint64_t *)g_tree_node_value(at) == DISK_DIRECTORY)
                        r = disk_flush(path);
        }
        return r;
}

static bool is_same_scan(GTree *a, GTree *b) {
        for (GTreeNode *at = g_tree_node_first(a); at; at = g_tree_node_next(at)) {
                const void *other = g_tree_lookup(b, g_tree_node_key(at));
                if (!other || !g_int64_equal(other, g_tree_node_value(at)))
                        return false;
        }
        return g_tree_nnodes(a) == g_tree_nnodes(b);
}

/* A program that writes during an exchange can miss its newest file, so this waits for a pause.
 * Without one, the original is not hidden in the first place. */
static errint_t mirror_until_quiet(const struct site *s, GTree **base) {
        for (const uint64_t end = env_now_ms() + PATIENCE_MS; env_now_ms() < end;) {
                g_autoptr(GTree) before = g_tree_ref(*base);
                g_usleep(QUIET_MS * 1000);
                errint_t r = disk_mirror(s->root, s->copy, s->spare, base);
                if (r < 0 || is_same_scan(before, *base))
                        return r;
        }
        return is_exchanged(s) ? 0 : -EBUSY;
}

static errint_t exchange(const struct site *s, GTree **base) {
        errint_t r = disk_mirror(s->root, s->copy, s->spare, base);

        r = r ?: flush_directories(s->copy, *base);
        r = r ?: mirror_until_quiet(s, base);
        r = r ?: disk_rename(s->copy, s->root, RENAME_EXCHANGE);
        r = r ?: disk_mirror(s->copy, s->root, s->spare, base);
        return r ?: disk_flush(s->work) ?: disk_flush_parent(s->root);
}

static errint_t create_private(const char *path) {
        return disk_create(
                path,
                &(struct txn_node){.mode = S_IFDIR | 0700, .uid = geteuid(), .gid = getegid()});
}

static errint_t hide_original(const struct site *s, GTree **base) {
        errint_t r = disk_mirror(s->root, s->copy, s->spare, base);
        g_autofree char *marker = marker_of(s, s->copy);

        r = r ?: create_private(marker) ?: disk_flush(s->work);
        return r ?: disk_flush_parent(s->work) ?: exchange(s, base);
}

/* If the original is still out of sight, it returns with the content of the copy. */
static char *clean_up(const struct site *s) {
        const struct statx work = disk_stat(s->work);
        g_autoptr(GTree) base = NULL;

        if (!work.stx_mode)
                return NULL;
        if (work.stx_uid != geteuid())
                return disk_refusal(s->work, "another user has made it; remove it");
        char *problem = save_hidden(s);
        if (!problem && is_exchanged(s))
                problem = disk_problem(s->root, disk_scan(s->copy, &base) ?: exchange(s, &base));
        return problem
                       ?: disk_problem(s->work,
                                       disk_remove_all(s->work) ?: disk_flush_parent(s->work));
}

/* --- changing */

static char *hashed_name(const char *directory, const char *prefix, const char *path) {
        char hash[HASH128_TEXT];

        hash128_text(hash128_of(path, strlen(path)), hash);
        g_autofree char *name = g_strconcat(prefix, "-", hash, NULL);
        return g_build_filename(directory, name, NULL);
}

static char *prepare(const struct site *s, const struct target_file *f) {
        g_autofree char *new = hashed_name(s->work, "new", f->path);
        errint_t r = disk_create_parents(s->work, 0755) ?: disk_create_parents(new, 0700);

        if (r == 0 && f->node.mode && !S_ISDIR(f->node.mode))
                r = disk_create(new, &f->node);
        return disk_problem(f->path, r) ?: save(s->write, f->path, f->path);
}

/* Makes the changes in the target, which is at `at`. */
static char *apply(const struct site *s, const char *at) {
        g_autoptr(GTree) touched = g_tree_new_full(path_compare, NULL, g_free, NULL);
        char *problem = NULL;

        FOR_FILES_BACKWARD (f, s->changes) {
                g_autofree char *path = g_strconcat(at, f->path + strlen(s->root), NULL);
                problem =
                        problem ?: save(s->write, f->path, path); /* if it has changed meanwhile */
                if (problem ||
                    (f->node.mode && S_ISDIR(f->node.mode) == S_ISDIR(disk_stat(path).stx_mode)))
                        continue;
                errint_t r = disk_remove(path);
                problem = disk_problem(f->path, r == -ENOTEMPTY && !f->node.mode ? 0 : r);
        }
        FOR_FILES (f, s->changes) {
                g_autofree char *path = g_strconcat(at, f->path + strlen(s->root), NULL);
                g_autofree char *new = hashed_name(s->work, "new", f->path);
                if (!problem && f->node.mode)
                        problem = disk_problem(f->path, S_ISDIR(f->node.mode)
                                                                ? disk_create(path, &f->node)
                                                                : disk_rename(new, path, 0));
                g_tree_insert(touched, g_path_get_dirname(path), NULL);
                if (S_ISDIR(f->node.mode))
                        g_tree_insert(touched, g_strdup(path), NULL);
        }
        for (GTreeNode *d = g_tree_node_first(touched); !problem && d; d = g_tree_node_next(d))
                problem = disk_problem(s->root, disk_flush(g_tree_node_key(d)));
        return problem;
}

/* The target is missing, or is a symlink into the tree. */
static char *create_whole(const struct site *s, bool exists) {
        char *problem = apply(s, s->copy);

        if (problem)
                return problem;
        errint_t r = disk_rename(s->copy, s->root, exists ? RENAME_EXCHANGE : 0);
        if (r == -EINVAL)
                r = disk_remove(s->root) ?: disk_rename(s->copy, s->root, 0);
        return disk_problem(s->root, r ?: disk_flush_parent(s->root));
}

static char *change(const struct site *s) {
        const struct target_file *top = g_tree_lookup(s->changes, s->root);
        const mode_t now = disk_stat(s->root).stx_mode, then = top ? top->node.mode : now;
        g_autoptr(GTree) base = NULL;

        if (S_ISDIR(then) && !S_ISDIR(now))
                return create_whole(s, now != 0);
        if (!S_ISDIR(then) || g_tree_nnodes(s->changes) < 2 || path_is_below(s->work, s->root))
                return apply(s, s->root);
        errint_t r = hide_original(s, &base);
        if (r == 0)
                return apply(s, s->copy) ?: disk_problem(s->root, exchange(s, &base));
        const bool unsupported = r == -EXDEV || r == -EBUSY || r == -EINVAL || r == -EPERM ||
                                 r == -EACCES || r == -EOPNOTSUPP;
        if (!unsupported || is_exchanged(s))
                return disk_problem(s->root, r);
        g_autofree char *marker = marker_of(s, s->copy);
        return disk_problem(s->copy, disk_remove(marker) ?: disk_remove_all(s->copy))
                       ?: apply(s, s->root);
}

static struct site site_of(struct target_write *w, const char *root) {
        g_autofree char *parent = g_path_get_dirname(root);
        const struct statx st = disk_stat(root);
        const bool inside =
                S_ISDIR(st.stx_mode) &&
                (st.stx_attributes & STATX_ATTR_MOUNT_ROOT ||
                 st.stx_dev_minor != disk_stat(parent).stx_dev_minor || access(parent, W_OK) < 0);
        char *work = hashed_name(inside ? root : parent, DISK_WORK, root);

        return (struct site){.write = w,
                             .root = root,
                             .work = work,
                             .copy = g_strconcat(work, "/copy", NULL),
                             .spare = g_strconcat(work, "/spare", NULL),
                             .changes = target_files_new()};
}

char *target_write(struct target_write *w) {
        g_autoptr(GPtrArray) roots = target_write_roots(w);
        g_autofree struct site *sites = g_new(struct site, roots->len);
        g_autoptr(GTree) changes = NULL;
        const guint n = roots->len;
        char *problem = NULL;

        for (guint i = 0; i < n; i++) {
                sites[i] = site_of(w, roots->pdata[i]);
                problem = problem ?: clean_up(&sites[i]);
        }
        problem = problem ?: target_write_plan(w, &changes);
        for (guint i = 0; !problem && i < n; i++)
                FOR_FILES (f, changes)
                        if (!problem && resolve_below(sites[i].root, f->path)) {
                                target_files_add(sites[i].changes, f->path, &f->node, NULL);
                                problem = prepare(&sites[i], f);
                        }
        for (guint i = 0; !problem && i < n; i++)
                problem = change(&sites[i]);
        for (guint i = 0; i < n; i++) {
                g_autofree char *fault = clean_up(&sites[i]);
                problem = problem ?: g_steal_pointer(&fault);
                g_free(sites[i].work);
                g_free(sites[i].copy);
                g_free(sites[i].spare);
                g_tree_unref(sites[i].changes);
        }
        return problem;
}
