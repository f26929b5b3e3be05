/* target_write.c: see target_write.h.
 *
 * New files are first written to a work directory beside the target, so that a full disk stops an
 * installation before it has changed anything. Each changed file is then one rename. That is all
 * for a target that merges. The record of the turn (target_state.h) covers a crash in between.
 *
 * In a mirror, several changes have to appear at once, yet the directory must keep its inode for
 * bind mounts, watches and open descriptors. So the changes are made in a copy of hard links, which
 * is exchanged with the target. The original then catches up out of sight, and a second exchange
 * brings it back; a watcher that hears of a file meanwhile finds the new one under its path. What
 * other programs do to the visible directory is mirrored to the other one around each exchange. A
 * marker with the copy's inode number tells a later call which of the two has the name.
 *
 * A mirror that cannot be exchanged, such as a mount point, is changed file by file too. */
#include "target_write.h"

#include "base/env.h"
#include "rollout/target_disk.h"
#include "target_acl.h"
#include "target_contents.h"
#include "target_local.h"

#include <stdio.h>
#include <unistd.h>

#define QUIET_MS    20U /* without a change by another program, before an exchange */
#define PATIENCE_MS 1000U

/* One target. */
struct site {
        const struct target_write *write;
        GTree *installed, *wanted;
        char *root, *work, *copy, *scratch; /* the last two are in `work` */
        const struct target_step *steps;
        size_t n_steps;
        GPtrArray *unflushed; /* saved files and their directories */
        bool uses_work;       /* else the one new file is written among the stored contents */
};

/* --- local files */

static void add_conflict(struct saved_files *saved, const char *path) {
        saved->conflicts = saved->conflicts ?: g_ptr_array_new_with_free_func(g_free);
        g_ptr_array_add(saved->conflicts, g_strdup(path));
}

/* A second version of a file gets a number after its name. */
static char *write_saved(struct saved_files *saved, const char *path, const char *at,
                         GPtrArray *unflushed) {
        g_autofree char *to = g_strconcat(saved->directory, path, NULL);
        DISK_STATE(local);
        errint_t r = disk_read(at, &local);

        if (r < 0 || !local.node.mode || S_ISDIR(local.node.mode))
                return disk_problem(path, r);
        for (unsigned version = 2; disk_stat(to).stx_mode; version++) {
                DISK_STATE(earlier);
                if (disk_read(to, &earlier) == 0 && !S_ISDIR(earlier.node.mode) &&
                    blob_equal(local.node.content, earlier.node.content))
                        return NULL;
                g_free(to);
                to = g_strdup_printf("%s%s.%u", saved->directory, path, version);
        }
        (void)acl_is_present(&local.node, &local.node.mode);
        local.node.xattrs_len = 0;
        local.node.mode &= ~(uint32_t)(S_ISUID | S_ISGID);
        r = disk_create_parents(to, 0700) ?: disk_write(to, &local.node);
        g_ptr_array_add(unflushed, g_strdup(to));
        g_ptr_array_add(unflushed, g_path_get_dirname(to));
        saved->n += r == 0;
        return disk_problem(to, r);
}

/* Saves the file that belongs at `path` and is now at `at`, unless Coterie has put it there. */
static char *save_unflushed(const struct site *s, const char *path, const char *at) {
        g_autoptr(GTree) listing = target_files_new();
        const errint_t r = local_add(listing, at, true);
        const struct target_file *local = g_tree_lookup(listing, at);
        const struct target_file *installed = g_tree_lookup(s->installed, path);

        if (!local || S_ISDIR(local->node.mode) ||
            target_file_same(g_tree_lookup(s->wanted, path), local))
                return disk_problem(path, r);
        if (!installed || !target_file_same(installed, local))
                return write_saved(s->write->saved, path, at, s->unflushed);
        return installed->is_own_work ? write_saved(s->write->own_work, path, at, s->unflushed)
                                      : NULL;
}

static char *flush_saved(const struct site *s) {
        const errint_t r = disk_flush_all(s->unflushed);

        g_ptr_array_set_size(s->unflushed, 0);
        return disk_problem(s->write->saved->directory, r);
}

static char *save(const struct site *s, const char *path, const char *at) {
        return save_unflushed(s, path, at) ?: flush_saved(s);
}

static bool is_replaced(const struct site *s, const char *path) {
        g_autofree char *at = g_strdup(path);

        while (path_is_below(at, s->root) && !g_tree_lookup(s->installed, at) &&
               !g_tree_lookup(s->wanted, at))
                *strrchr(at, '/') = '\0';
        const struct target_file *wanted = g_tree_lookup(s->wanted, at);
        return !wanted || !S_ISDIR(wanted->node.mode) || strcmp(at, path) == 0;
}

/* Saves what only the directory that is out of sight has. Unless `all` is set, it leaves out the
 * files that only another program can have replaced or removed. */
static char *save_hidden(const struct site *s, bool all) {
        g_autoptr(GTree) scan = NULL;
        char *problem = disk_problem(s->copy, disk_scan(s->copy, &scan));

        for (GTreeNode *at = g_tree_node_first(scan); !problem && at; at = g_tree_node_next(at)) {
                g_autofree char *path = g_strconcat(s->root, g_tree_node_key(at), NULL);
                g_autofree char *hidden = g_strconcat(s->copy, g_tree_node_key(at), NULL);
                if (disk_stat(path).stx_ino != *(uint64_t *)g_tree_node_value(at) &&
                    (all || is_replaced(s, path)))
                        problem = save(s, path, hidden);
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
        g_autoptr(GPtrArray) paths = g_ptr_array_new_with_free_func(g_free);

        for (GTreeNode *at = g_tree_node_first(scan); at; at = g_tree_node_next(at))
                if (*(uint64_t *)g_tree_node_value(at) == DISK_DIRECTORY)
                        g_ptr_array_add(paths, g_strconcat(root, g_tree_node_key(at), NULL));
        return disk_flush_all(paths);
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
                errint_t r = disk_mirror(s->root, s->copy, s->scratch, base);
                if (r < 0 || is_same_scan(before, *base))
                        return r;
        }
        return is_exchanged(s) ? 0 : -EBUSY;
}

static errint_t exchange(const struct site *s, GTree **base) {
        errint_t r = disk_mirror(s->root, s->copy, s->scratch, base);

        r = r ?: flush_directories(s->copy, *base);
        r = r ?: mirror_until_quiet(s, base);
        r = r ?: disk_rename(s->copy, s->root, RENAME_EXCHANGE);
        r = r ?: disk_mirror(s->copy, s->root, s->scratch, base);
        return r ?: disk_flush(s->work) ?: disk_flush_parent(s->root);
}

static errint_t create_private(const char *path) {
        return disk_create(
                path,
                &(struct txn_node){.mode = S_IFDIR | 0700, .uid = geteuid(), .gid = getegid()});
}

/* Also removes an ACL that the node lacks. */
static errint_t set_directory(const char *path, struct txn_node node) {
        CLEANUP(enc_done) struct enc xattrs;

        enc_init(&xattrs, OP_HEAD_MAX);
        enc_raw(&xattrs, node.xattrs, node.xattrs_len);
        if (!acl_is_present(&node, NULL))
                acl_append(&node, &xattrs);
        node.xattrs = xattrs.data;
        node.xattrs_len = xattrs.len;
        return xattrs.err ?: disk_create(path, &node);
}

static errint_t copy_attributes(const struct site *s, GTree *scan) {
        errint_t r = 0;

        for (GTreeNode *at = g_tree_node_first(scan); r == 0 && at; at = g_tree_node_next(at)) {
                g_autofree char *from = g_strconcat(s->root, g_tree_node_key(at), NULL);
                g_autofree char *to = g_strconcat(s->copy, g_tree_node_key(at), NULL);
                DISK_STATE(visible);
                DISK_STATE(hidden);
                if (*(uint64_t *)g_tree_node_value(at) != DISK_DIRECTORY)
                        continue;
                r = disk_describe(from, &visible, NULL) ?: disk_describe(to, &hidden, NULL);
                if (r == 0 && S_ISDIR(visible.node.mode) &&
                    !mounted_same(&visible.node, &hidden.node))
                        r = set_directory(to, visible.node);
        }
        return r;
}

/* The original returns with the content of the copy. *base is a scan of the original. */
static char *bring_back(const struct site *s, GTree **base) {
        return disk_problem(s->root, copy_attributes(s, *base) ?: exchange(s, base));
}

static char *clean_up(const struct site *s) {
        const struct statx work = disk_stat(s->work);
        g_autoptr(GTree) base = NULL;

        if (!work.stx_mode)
                return NULL;
        if (work.stx_uid != geteuid())
                return disk_refusal(s->work, "another user has made it; remove it");
        char *problem = disk_problem(s->copy, disk_scan(s->copy, &base)) ?: save_hidden(s, true);
        if (!problem && is_exchanged(s))
                problem = bring_back(s, &base);
        return problem ?: disk_problem(s->work, disk_remove_all(s->work));
}

/* --- changing */

static char *hashed_name(const char *directory, const char *prefix, const char *path) {
        char hash[HASH128_TEXT];

        hash128_text(hash128_of(path, strlen(path)), hash);
        g_autofree char *name = g_strconcat(prefix, "-", hash, NULL);
        return g_build_filename(directory, name, NULL);
}

char *target_write_node(const char *contents, const struct target_step *step,
                        struct mounted_state *ret) {
        const struct target_file *f = step->after;
        CLEANUP(enc_done) struct enc xattrs = {0};

        *ret = (struct mounted_state){0};
        if (!f)
                return NULL;
        enc_init(&xattrs, OP_HEAD_MAX);
        ret->node = f->node;
        if (!f->found)
                acl_carry_over(step->before, f->node.mode, !step->narrows && !f->has_acl, &xattrs);
        if (f->found || f->has_acl) {
                enc_raw(&xattrs, f->node.xattrs, f->node.xattrs_len);
                ret->node.mode = acl_mode_without(&f->node); /* in case the ACL cannot be set */
        }
        ret->node.content = NULL;
        ret->node.xattrs = g_memdup2(xattrs.data, xattrs.len);
        ret->node.xattrs_len = xattrs.len;
        return disk_problem(f->path, xattrs.err) ?: contents_of(contents, f, &ret->node.content);
}

static bool puts_file(const struct target_step *step) {
        return step->after && !S_ISDIR(step->after->node.mode);
}

static char *new_file_of(const struct site *s, const struct target_step *step) {
        return hashed_name(s->uses_work ? s->work : s->write->contents, "new", step->path);
}

static char *write_new_files(const struct site *s) {
        char *problem = NULL;

        if (s->uses_work)
                problem = disk_problem(s->root, disk_create_parents(s->work, 0755)
                                                        ?: create_private(s->work));
        FOR_STEPS (step, s) {
                g_autofree char *new = new_file_of(s, step);
                DISK_STATE(after);
                if (!problem && puts_file(step))
                        problem = target_write_node(s->write->contents, step, &after)
                                          ?: disk_problem(step->path,
                                                          disk_remove(new)
                                                                  ?: disk_write(new, &after.node));
        }
        return problem;
}

static char *flush_new_files(const struct site *s) {
        g_autoptr(GPtrArray) paths = g_ptr_array_new_with_free_func(g_free);

        FOR_STEPS (step, s)
                if (puts_file(step))
                        g_ptr_array_add(paths, new_file_of(s, step));
        return disk_problem(s->root, disk_flush_all(paths));
}

static char *save_local_files(const struct site *s) {
        char *problem = NULL;

        FOR_STEPS (step, s) {
                if (!problem && step->saves)
                        problem = save_unflushed(s, step->path, step->path);
                if (!problem && step->conflict)
                        add_conflict(s->write->saved, step->path);
        }
        return problem ?: flush_saved(s);
}

/* Another program may have written the file since the plan was made. */
static char *save_again(const struct site *s, const struct target_step *step, const char *at) {
        const unsigned before = s->write->saved->n;
        char *problem = save(s, step->path, at);

        if (s->write->saved->n > before && !step->conflict)
                add_conflict(s->write->saved, step->path);
        return problem;
}

static char *make_room(const struct site *s, const struct target_step *step, const char *at) {
        const bool is_directory = S_ISDIR(disk_stat(at).stx_mode);

        if (step->after && S_ISDIR(step->after->node.mode) == is_directory)
                return NULL;
        char *problem = save_again(s, step, at);
        const errint_t r = problem ? 0 : disk_remove(at);
        return problem ?: disk_problem(step->path, r == -ENOTEMPTY && !step->after ? 0 : r);
}

/* While its entries change, a directory grants only what both its old and its new rights do. */
static errint_t narrow_directory(const char *at, const struct target_file *f) {
        const struct statx st = disk_stat(at);
        struct txn_node both = {.mode = st.stx_mode & (acl_mode_without(&f->node) | ~0077U),
                                .uid = st.stx_uid,
                                .gid = st.stx_gid};

        if (both.gid != f->node.gid || f->has_acl)
                both.mode &= ~(uint32_t)S_IRWXG | (both.mode & S_IRWXO) << 3;
        if (both.uid != f->node.uid)
                both.uid = geteuid();
        return disk_create(at, &both);
}

static char *finish_directory(const struct site *s, const struct target_step *step,
                              const char *at) {
        DISK_STATE(after);
        const bool sets_acl = step->after->found || step->after->has_acl;

        return target_write_node(s->write->contents, step, &after)
                       ?: disk_problem(step->path, sets_acl ? set_directory(at, after.node)
                                                            : disk_create(at, &after.node));
}

static char *put(const struct site *s, const struct target_step *step, const char *at) {
        g_autofree char *new = new_file_of(s, step);

        if (puts_file(step))
                return save_again(s, step, at) ?: disk_problem(step->path, disk_rename(new, at, 0));
        if (!S_ISDIR(disk_stat(at).stx_mode)) /* a watcher may enter it at once */
                return finish_directory(s, step, at);
        return disk_problem(step->path, narrow_directory(at, step->after));
}

/* Makes the changes in the target, which is at `at`, and adds the directories to flush. */
static char *apply(const struct site *s, const char *at, GTree *touched) {
        char *problem = NULL;

        for (size_t i = s->n_steps; !problem && i-- > 0;) {
                g_autofree char *path = g_strconcat(at, s->steps[i].path + strlen(s->root), NULL);
                problem = make_room(s, &s->steps[i], path);
        }
        FOR_STEPS (step, s) {
                g_autofree char *path = g_strconcat(at, step->path + strlen(s->root), NULL);
                if (!problem && step->after)
                        problem = put(s, step, path);
                g_tree_insert(touched, g_path_get_dirname(path), NULL);
        }
        for (size_t i = s->n_steps; !problem && i-- > 0;) {
                if (!s->steps[i].after || puts_file(&s->steps[i]))
                        continue;
                char *path = g_strconcat(at, s->steps[i].path + strlen(s->root), NULL);
                problem = finish_directory(s, &s->steps[i], path);
                g_tree_insert(touched, path, NULL);
        }
        return problem;
}

static GTree *path_set(void) {
        return g_tree_new_full(path_compare, NULL, g_free, NULL);
}

static char *flush_all(GTree *directories) {
        g_autoptr(GPtrArray) paths = g_ptr_array_new();

        for (GTreeNode *d = g_tree_node_first(directories); d; d = g_tree_node_next(d))
                g_ptr_array_add(paths, g_tree_node_key(d));
        return paths->len > 0 ? disk_problem(paths->pdata[0], disk_flush_all(paths)) : NULL;
}

static char *change_copy(const struct site *s) {
        g_autoptr(GTree) touched = path_set();

        return apply(s, s->copy, touched) ?: flush_all(touched);
}

/* The target is missing, or is a symlink into the tree. */
static char *create_whole(const struct site *s, bool exists) {
        char *problem = change_copy(s);

        if (problem)
                return problem;
        errint_t r = disk_rename(s->copy, s->root, exists ? RENAME_EXCHANGE : 0);
        if (r == -EINVAL)
                r = disk_remove(s->root) ?: disk_rename(s->copy, s->root, 0);
        return disk_problem(s->root, r ?: disk_flush_parent(s->root));
}

static bool cannot_exchange(errint_t r) {
        return r == -EXDEV || r == -EBUSY || r == -EINVAL || r == -EPERM || r == -EACCES ||
               r == -EOPNOTSUPP;
}

static char *change_at_once(const struct site *s, GTree *touched) {
        g_autoptr(GTree) base = NULL;
        errint_t r = disk_mirror(s->root, s->copy, s->scratch, &base);
        g_autofree char *marker = marker_of(s, s->copy);
        char *problem = r == 0 ? change_copy(s) : NULL;

        if (problem)
                return problem;
        r = r ?: create_private(marker) ?: disk_flush(s->work);
        r = r ?: disk_flush_parent(s->work) ?: exchange(s, &base);
        if (r == 0)
                return save_hidden(s, false) ?: bring_back(s, &base);
        if (!cannot_exchange(r) || is_exchanged(s))
                return disk_problem(s->root, r);
        problem = disk_problem(s->work, disk_remove_all(s->work)) ?: write_new_files(s);
        return problem ?: flush_new_files(s) ?: apply(s, s->root, touched);
}

/* One file that replaces another inherits nothing from where it is written, since it gets the
 * other's label. Doing without the work directory saves a fifth of the bytes of such a turn. */
static bool needs_work(const struct site *s) {
        const struct target_step *step = s->steps;

        if (s->n_steps != 1 || !step->before || !S_ISREG(step->before->node.mode) || !step->after ||
            !S_ISREG(step->after->node.mode))
                return s->n_steps > 0;
        const struct statx file = disk_stat(step->path), contents = disk_stat(s->write->contents);
        return !contents.stx_mode || file.stx_dev_major != contents.stx_dev_major ||
               file.stx_dev_minor != contents.stx_dev_minor;
}

/* The rename can fail within one filesystem too: between mounts, or between quota projects. */
static char *change_one(struct site *s, GTree *touched) {
        g_autofree char *new = new_file_of(s, s->steps);
        g_autofree char *problem = apply(s, s->root, touched);

        if (!problem)
                return NULL;
        (void)disk_remove(new); /* else the next turn does it */
        s->uses_work = true;
        return write_new_files(s) ?: flush_new_files(s) ?: apply(s, s->root, touched);
}

static char *change(struct site *s, GTree *touched) {
        const struct target_file *top = g_tree_lookup(s->wanted, s->root);
        const mode_t now = disk_stat(s->root).stx_mode;

        if (s->n_steps == 0)
                return NULL;
        if (!s->uses_work)
                return change_one(s, touched);
        if (!top || !S_ISDIR(top->node.mode))
                return apply(s, s->root, touched);
        if (!S_ISDIR(now))
                return create_whole(s, now != 0);
        if (top->merges || s->n_steps < 2 || path_is_below(s->work, s->root))
                return apply(s, s->root, touched);
        return change_at_once(s, touched);
}

/* --- all targets */

static void site_free(void *site) {
        struct site *s = site;

        g_ptr_array_unref(s->unflushed);
        g_free(s->root);
        g_free(s->work);
        g_free(s->copy);
        g_free(s->scratch);
        g_free(s);
}

static struct site *site_new(struct site s, const char *root) {
        g_autofree char *parent = g_path_get_dirname(root);
        const struct statx st = disk_stat(root);
        const bool inside =
                S_ISDIR(st.stx_mode) &&
                (st.stx_attributes & STATX_ATTR_MOUNT_ROOT ||
                 st.stx_dev_minor != disk_stat(parent).stx_dev_minor || access(parent, W_OK) < 0);

        s.unflushed = g_ptr_array_new_with_free_func(g_free);
        s.root = g_strdup(root);
        s.work = hashed_name(inside ? root : parent, DISK_WORK, root);
        s.copy = g_strconcat(s.work, "/copy", NULL);
        s.scratch = g_strconcat(s.work, "/spare", NULL);
        return g_memdup2(&s, sizeof(s));
}

static GPtrArray *sites_of(const struct target_write *w, GTree *installed, GTree *wanted) {
        const struct site like = {.write = w, .installed = installed, .wanted = wanted};
        g_autoptr(GTree) all = g_tree_new_with_data(path_compare, NULL);
        GPtrArray *sites = g_ptr_array_new_with_free_func(site_free);

        FOR_FILES (f, installed)
                g_tree_insert(all, f->path, (void *)(uintptr_t)f);
        FOR_FILES (f, wanted)
                g_tree_insert(all, f->path, (void *)(uintptr_t)f);
        g_autoptr(GPtrArray) roots = target_files_roots(all);
        for (guint i = 0; i < roots->len; i++)
                g_ptr_array_add(sites, site_new(like, roots->pdata[i]));
        return sites;
}

static char *for_each(GPtrArray *sites, char *(*action)(const struct site *s)) {
        char *problem = NULL;

        for (guint i = 0; !problem && i < sites->len; i++)
                problem = action(sites->pdata[i]);
        return problem;
}

char *target_write_clean_up(const struct target_write *w, GTree *installed, GTree *wanted) {
        g_autoptr(GPtrArray) sites = sites_of(w, installed, wanted);

        return for_each(sites, clean_up);
}

/* Flushes come in groups after the writes, so that a filesystem commits its journal once for each
 * group. */
char *target_write(const struct target_write *w, const struct target_plan *plan) {
        g_autoptr(GPtrArray) sites = sites_of(w, plan->installed, plan->wanted);
        g_autoptr(GTree) touched = path_set();
        size_t next = 0;

        for (guint i = 0; i < sites->len; i++) {
                struct site *s = sites->pdata[i];
                s->steps = plan->steps + next;
                for (; next < plan->n_steps && resolve_below(s->root, plan->steps[next].path);
                     next++)
                        s->n_steps++;
                s->uses_work = needs_work(s);
        }
        char *problem = for_each(sites, write_new_files) ?: for_each(sites, flush_new_files);
        if (!problem && w->begin)
                problem = w->begin(w->ctx);
        problem = problem ?: for_each(sites, save_local_files);
        for (guint i = 0; !problem && i < sites->len; i++)
                problem = change(sites->pdata[i], touched);
        for (guint i = 0; i < sites->len; i++) {
                const struct site *s = sites->pdata[i];
                g_autofree char *fault = clean_up(s);
                problem = problem ?: g_steal_pointer(&fault);
                if (s->uses_work)
                        g_tree_insert(touched, g_path_get_dirname(s->work), NULL);
        }
        g_autofree char *unflushed = flush_all(touched);
        return problem ?: g_steal_pointer(&unflushed);
}
