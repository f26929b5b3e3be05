/* extract.c: see repo/extract.h. Directories are made first, then the other files in order of their
 * inode numbers, which is that of their content. Directories get their attributes last. Until then
 * a new one has INODE_UNFINISHED, by which the next restore knows to finish it. */
#include "repo/extract.h"

#include "base/env.h"
#include "base/io.h"
#include "base/log.h"
#include "repo/inode_writer.h"

#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

enum { SELECTED = 1, ANCESTOR = 2, CREATED = 4, RESUMED = 8, EXISTS = 16 };

#define TEMPORARY      ".restoring-%016" PRIx64
#define TEMPORARY_SIZE 32

struct extraction {
        struct repo *repo;
        struct snapshot *snapshot;
        const struct extract_options *options;
        uint8_t *marks;       /* by path */
        struct inode_id *ids; /* likewise */
        int root;
        int dir; /* the last one opened, and its path */
        size_t dir_path;
        struct extract_counts counts;
};

static const struct snapshot_path *path_at(const struct extraction *x, size_t i) {
        return snapshot_path(x->snapshot, i);
}

static const char *name_of(const struct extraction *x, size_t i, char buf[LIMIT_NAME + 1]) {
        memcpy(buf, path_at(x, i)->name, path_at(x, i)->len);
        buf[path_at(x, i)->len] = '\0';
        return buf;
}

static errint_t fail(struct extraction *x, errint_t error, const char *before, const char *path,
                     const char *after) {
        char quoted[1024];
        return repo_fail(x->repo, error, "%s%s%s", before,
                         log_quote(path, strlen(path), quoted, sizeof(quoted)), after);
}

static void report(struct extraction *x, size_t i, const char *what, errint_t error) {
        g_autofree char *path = snapshot_path_text(x->snapshot, i);
        x->counts.problems++;
        x->options->problem(x->options->ctx, path, what, error);
}

/* Reports it and goes on, unless the same error would follow for all other paths. */
static errint_t problem(struct extraction *x, size_t i, const char *what, errint_t error) {
        if (error == -ENOSPC || error == -EDQUOT || error == -EROFS) {
                g_autofree char *path = snapshot_path_text(x->snapshot, i);
                g_autofree char *after =
                        g_strdup_printf(": %s; the restore is incomplete", strerror(-error));
                return fail(x, error, "cannot write ", path, after);
        }
        report(x, i, what, error);
        return 0;
}

/* Component by component, so that neither a link nor the length of the path matters. Returns a
 * descriptor that is valid until the next call, or -errno. */
static int open_directory(struct extraction *x, size_t i) {
        g_autoptr(GArray) down = g_array_new(FALSE, FALSE, sizeof(size_t));
        size_t k = i;
        if (i == 0)
                return x->root;
        for (; k != 0 && k != x->dir_path; k = path_at(x, k)->parent)
                (void)g_array_append_vals(down, &k, 1);
        for (guint n = down->len; n > 0; n--) {
                char name[LIMIT_NAME + 1];
                size_t next = g_array_index(down, size_t, n - 1);
                int fd = inode_open(k == 0 ? x->root : x->dir, name_of(x, next, name),
                                    O_PATH | O_DIRECTORY, x->ids[next]);
                if (fd < 0)
                        return fd;
                cleanup_fdp_(&x->dir);
                x->dir = fd;
                x->dir_path = k = next;
        }
        return x->dir;
}

/* --- choosing paths --- */

static errint_t select_path(struct extraction *x, const char *text) {
        size_t at = 0;
        errint_t r = snapshot_find(x->snapshot, text, &at);
        if (r < 0)
                return r;
        x->marks[at] |= SELECTED;
        while (at != 0) {
                at = path_at(x, at)->parent;
                x->marks[at] |= ANCESTOR;
        }
        return 0;
}

static errint_t select_paths(struct extraction *x) {
        errint_t r = x->options->n_paths == 0 ? select_path(x, "/") : 0;
        for (size_t i = 0; i < x->options->n_paths && r == 0; i++)
                r = select_path(x, x->options->paths[i]);
        for (size_t i = 1; i < snapshot_paths(x->snapshot); i++)
                x->marks[i] |= x->marks[path_at(x, i)->parent] & SELECTED;
        for (size_t i = 1; x->options->skips && i < snapshot_paths(x->snapshot); i++) {
                g_autofree char *path = x->marks[i] ? snapshot_path_text(x->snapshot, i) : NULL;
                if (path &&
                    x->options->skips(x->options->filter, path, path_at(x, i)->is_directory))
                        x->marks[i] = 0;
        }
        return r;
}

static errint_t check_target(struct extraction *x) {
        for (size_t i = 1; i < snapshot_paths(x->snapshot); i++) {
                char name[LIMIT_NAME + 1];
                struct stat st;
                int dir = x->marks[i] ? open_directory(x, path_at(x, i)->parent) : -1;
                if (dir < 0 || fstatat(dir, name_of(x, i, name), &st, AT_SYMLINK_NOFOLLOW) < 0)
                        continue;
                x->marks[i] |= EXISTS;
                bool same_kind = S_ISDIR(st.st_mode) == path_at(x, i)->is_directory;
                if (same_kind && (S_ISDIR(st.st_mode) || x->options->overwrite))
                        continue;
                g_autofree char *path = snapshot_path_text(x->snapshot, i);
                return fail(x, -EEXIST, "nothing was restored: the target has ", path,
                            same_kind ? " already; give --overwrite, or another directory"
                                      : " with another file type; move it away");
        }
        return 0;
}

/* --- one inode --- */

struct output {
        struct extraction *x;
        size_t i;
        int fd;
        errint_t written; /* the result of the last write */
        bool told_xattrs;
        errint_t fatal; /* of reading the backup, or one that has left its line in the repository */
};

static errint_t refused(void *output, enum inode_step step, const char *xattr, errint_t error) {
        struct output *out = output;
        (void)xattr;
        if (step == INODE_XATTR && !out->told_xattrs) /* ENOSPC only says that they are too large */
                report(out->x, out->i, inode_step_text(step), error);
        out->told_xattrs |= step == INODE_XATTR;
        /* Other users than root get files of their own, as from tar. */
        if (step != INODE_XATTR && (step != INODE_OWNER || geteuid() == 0))
                out->fatal = problem(out->x, out->i, inode_step_text(step), error);
        return out->fatal;
}

static errint_t write_data(void *output, uint64_t offset, const void *p, size_t n) {
        struct output *out = output;
        return out->written = io_pwrite_all(out->fd, p, n, offset);
}

static errint_t write_content(void *output, int fd) {
        struct output *out = output;
        const struct snapshot_inode *inode = path_at(out->x, out->i)->inode;
        uint64_t size = inode->image.attr.size;
        out->fd = fd;
        errint_t r = snapshot_read(out->x->snapshot, inode, write_data, out);
        out->fatal = out->written < 0 ? 0 : r;
        return r == 0 && inode->content_len < size && ftruncate(fd, (off_t)size) < 0 ? -errno : r;
}

static errint_t copy_data(void *ctx, uint64_t offset, const void *p, size_t n) {
        memcpy((char *)ctx + offset, p, n);
        return 0;
}

static struct inode_spec spec_of(struct output *out) {
        static const struct image_inode lost = {.attr.mode = S_IFDIR | ACCESSPERMS};
        const struct snapshot_inode *inode = path_at(out->x, out->i)->inode;
        const struct image_inode *image = inode ? &inode->image : &lost;
        struct attr attr = image->attr;
        if (out->x->options->owner_names) {
                struct owners *owners = snapshot_index(out->x->snapshot)->owners;
                attr.uid = owners_translate(owners, false, attr.uid);
                attr.gid = owners_translate(owners, true, attr.gid);
        }
        return (struct inode_spec){.attr = attr,
                                   .sticky = inode != NULL,
                                   .xattrs = image->xattrs,
                                   .xattrs_len = image->xattrs_len,
                                   .fill = write_content,
                                   .keep_only =
                                           out->x->marks[out->i] & CREATED ? NULL : "security.",
                                   .refused = refused,
                                   .ctx = out};
}

/* --- directories --- */

static bool gets_attributes(const struct extraction *x, size_t i) {
        return (x->marks[i] & (CREATED | RESUMED)) ||
               ((x->marks[i] & SELECTED) && x->options->overwrite && i != 0);
}

static void note_unfinished(struct extraction *x, size_t i, int dir, const char *name) {
        struct output out = {.x = x, .i = i};
        struct stat st;
        if (fstatat(dir, name, &st, AT_SYMLINK_NOFOLLOW) == 0 && inode_is_unfinished(st.st_mode) &&
            (st.st_uid == geteuid() || st.st_uid == spec_of(&out).attr.uid))
                x->marks[i] |= RESUMED;
}

static errint_t make_directory(struct extraction *x, size_t i) {
        struct output out = {.x = x, .i = i};
        struct inode_spec spec = spec_of(&out);
        char name[LIMIT_NAME + 1];
        int dir = open_directory(x, path_at(x, i)->parent);
        errint_t r = dir < 0 ? dir : inode_create(dir, name_of(x, i, name), &spec, &x->ids[i]);
        x->marks[i] |= r == 0 ? CREATED : 0;
        if (dir >= 0 && r == -EEXIST)
                note_unfinished(x, i, dir, name);
        if (r == -EEXIST && (r = inode_reuse_directory(dir, name, &spec, gets_attributes(x, i),
                                                       &x->ids[i])) == -EPERM) {
                g_autofree char *path = snapshot_path_text(x->snapshot, i);
                return fail(x, r, "no files were restored: the target's ", path,
                            " belongs to another user than in the backup, who could read them; "
                            "change its owner, or choose another directory");
        }
        x->counts.directories += r == 0;
        if (r < 0) /* whatever has the name, nothing goes into it */
                x->ids[i] = INODE_NONE;
        return out.fatal < 0 ? out.fatal
               : r < 0       ? problem(x, i, "create the directory", r)
                             : repo_check_interrupt(x->repo);
}

static errint_t make_directories(struct extraction *x) {
        errint_t r = 0;
        for (size_t i = 1; i < snapshot_paths(x->snapshot) && r == 0; i++)
                if (x->options->dry_run)
                        x->counts.directories += x->marks[i] && path_at(x, i)->is_directory;
                else if (x->marks[i] && path_at(x, i)->is_directory)
                        r = make_directory(x, i);
        return r;
}

static errint_t finish_directories(struct extraction *x) {
        struct output out = {0};
        for (size_t i = snapshot_paths(x->snapshot); i-- > 0 && out.fatal == 0;) {
                const struct snapshot_path *p = path_at(x, i);
                x->counts.lost +=
                        p->is_directory && (x->marks[i] & SELECTED) && !p->inode && p->ino != 0;
                if (!p->is_directory || !p->inode || !gets_attributes(x, i))
                        continue;
                out = (struct output){.x = x, .i = i};
                struct inode_spec spec = spec_of(&out);
                int fd = open_directory(x, i);
                errint_t r = fd < 0 ? fd : inode_update(fd, ".", INODE_ANY, &spec);
                if (r < 0 && out.fatal == 0)
                        report(x, i, "set its attributes", r);
        }
        return out.fatal;
}

/* --- other files --- */

static errint_t create(struct output *out, int dir, const char *name) {
        struct extraction *x = out->x;
        struct inode_spec spec = spec_of(out);
        g_autofree char *target = S_ISLNK(spec.attr.mode) ? g_malloc0(spec.attr.size + 1) : NULL;
        spec.target = target;
        if (target)
                out->fatal =
                        snapshot_read(x->snapshot, path_at(x, out->i)->inode, copy_data, target);
        return out->fatal < 0 ? out->fatal : inode_create(dir, name, &spec, &x->ids[out->i]);
}

static errint_t link_to(struct extraction *x, size_t first, int dir, const char *name) {
        char first_name[LIMIT_NAME + 1];
        int from = open_directory(x, path_at(x, first)->parent);
        return from < 0 ? from
                        : inode_link(from, name_of(x, first, first_name), x->ids[first], dir, name);
}

/* It follows from the final name, so that the next restore removes what a killed one left. */
static const char *free_temporary(int dir, const char *final, char buf[TEMPORARY_SIZE]) {
        (void)snprintf(buf, TEMPORARY_SIZE, TEMPORARY, hash128_of(final, strlen(final)).lo);
        if (unlinkat(dir, buf, 0) < 0 && errno != ENOENT) /* somebody else has taken it */
                (void)snprintf(buf, TEMPORARY_SIZE, TEMPORARY, env_random64(env_system()));
        return buf;
}

static errint_t count_file(struct extraction *x, size_t i, size_t first) {
        const struct attr *attr = &path_at(x, i)->inode->image.attr;
        if (x->options->listed)
                x->options->listed(x->snapshot, i, x->marks[i] & EXISTS);
        x->marks[i] |= CREATED;
        x->counts.files += S_ISREG(attr->mode);
        x->counts.others += !S_ISREG(attr->mode);
        x->counts.bytes += S_ISREG(attr->mode) && first == 0 ? attr->size : 0;
        return 0;
}

/* first: another name of the inode that has been restored, or 0. */
static errint_t restore_file(struct extraction *x, size_t i, size_t first) {
        const struct snapshot_path *p = path_at(x, i);
        char final[LIMIT_NAME + 1];
        int dir = open_directory(x, p->parent);
        if (dir < 0)
                return problem(x, i, "open its directory", dir);
        cleanup_fd int kept = first != 0 ? dup(dir) : -1; /* link_to opens another directory */
        dir = first != 0 ? kept : dir;

        /* Nobody else can see into a directory that was just created. */
        bool in_place = x->marks[p->parent] & CREATED;
        (void)name_of(x, i, final);
        char temporary[TEMPORARY_SIZE];
        const char *name = in_place ? final : free_temporary(dir, final, temporary);
        struct output out = {.x = x, .i = i};
        x->ids[i] = x->ids[first];
        errint_t r = first != 0 ? link_to(x, first, dir, name) : create(&out, dir, name);
        if (r == 0 && !in_place)
                r = inode_install(dir, name, final, (struct inode_replacement){0});
        if (r < 0) {
                x->counts.lost += out.fatal == -ENODATA;
                return out.fatal == -ENODATA ? 0
                       : out.fatal < 0       ? out.fatal
                                             : problem(x, i, "create it", r);
        }
        return count_file(x, i, first);
}

static int by_inode(const void *a, const void *b, void *ctx) {
        uint64_t first = path_at(ctx, *(const size_t *)a)->ino;
        uint64_t second = path_at(ctx, *(const size_t *)b)->ino;
        return first < second ? -1 : first > second;
}

static errint_t restore_files(struct extraction *x) {
        g_autoptr(GArray) order = g_array_new(FALSE, FALSE, sizeof(size_t));
        for (size_t i = 1; i < snapshot_paths(x->snapshot); i++) {
                if (!(x->marks[i] & SELECTED) || path_at(x, i)->is_directory)
                        continue;
                if (path_at(x, i)->inode)
                        (void)g_array_append_vals(order, &i, 1);
                else
                        x->counts.lost++;
        }
        g_array_sort_with_data(order, by_inode, x);
        errint_t r = 0;
        size_t last = 0; /* that was restored */
        for (guint k = 0; k < order->len && r == 0; k++) {
                size_t i = g_array_index(order, size_t, k);
                size_t first = path_at(x, last)->ino == path_at(x, i)->ino ? last : 0;
                r = repo_check_interrupt(x->repo);
                if (r != 0)
                        break;
                if (x->options->dry_run)
                        r = count_file(x, i, first);
                else
                        r = restore_file(x, i, first);
                if (x->marks[i] & CREATED)
                        last = i;
        }
        return r;
}

/* --- the target --- */

/* An empty target takes the attributes of the backup's root if that only closes it. */
static bool closes_target(struct extraction *x) {
        const struct snapshot_inode *inode = path_at(x, 0)->inode;
        const mode_t search = S_IXGRP | S_IXOTH;
        struct stat st;

        if (!inode || fstat(x->root, &st) < 0 || (geteuid() != 0 && geteuid() != st.st_uid))
                return false;
        const mode_t mode = inode->image.attr.mode;
        return st.st_mode & ~mode & search && !(mode & ~st.st_mode & search) &&
               !inode_has_entries(x->root);
}

static bool is_approved(struct extraction *x) {
        g_autoptr(GArray) paths = g_array_new(FALSE, FALSE, sizeof(struct extract_path));
        g_autoptr(GPtrArray) texts = g_ptr_array_new_with_free_func(g_free);

        for (size_t i = 0; i < snapshot_paths(x->snapshot); i++) {
                const struct snapshot_path *p = path_at(x, i);
                char name[LIMIT_NAME + 1];
                if (!x->marks[i] || !p->inode)
                        continue;
                const bool stays = p->is_directory && (i == 0 || x->marks[i] & EXISTS);
                if (stays && i != 0)
                        note_unfinished(x, i, open_directory(x, p->parent), name_of(x, i, name));
                const struct inode_spec spec = spec_of(&(struct output){.x = x, .i = i});
                g_ptr_array_add(texts, snapshot_path_text(x->snapshot, i));
                const struct extract_path path = {.path = texts->pdata[texts->len - 1],
                                                  .attr = spec.attr,
                                                  .xattrs = spec.xattrs,
                                                  .xattrs_len = spec.xattrs_len,
                                                  .is_written = !stays || gets_attributes(x, i)};
                g_array_append_val(paths, path);
        }
        return x->options->approves(x->options->ctx, x->root, paths);
}

static errint_t reuse_target(struct extraction *x) {
        const bool closes = closes_target(x);

        note_unfinished(x, 0, x->root, ".");
        if (closes)
                x->marks[0] |= RESUMED;
        const errint_t r = check_target(x);
        if (r < 0)
                return r;
        if (x->options->approves && !is_approved(x))
                return -ECANCELED;
        if (closes && !x->options->dry_run)
                (void)fchmod(x->root, INODE_UNFINISHED); /* not all filesystems have modes */
        return 0;
}

static errint_t open_target(struct extraction *x) {
        char why[RESOLVE_WHY];
        bool created = false;
        const char *path = x->options->directory;
        const struct resolve_guard guard = x->options->guard;
        errint_t r = x->options->dry_run
                             ? resolve_open_guarded(path, O_DIRECTORY, 0, guard, &x->root, why)
                             : inode_open_path(path, guard, &x->root, &created, why);
        if (r == -ENOENT && x->options->dry_run)
                return 0;
        if (r < 0) {
                g_autofree char *after = g_strconcat(": ", why, NULL);
                return fail(x, r, "cannot use the directory ", path, after);
        }
        x->marks[0] |= created ? CREATED : 0;
        if (created && path_at(x, 0)->inode)
                (void)fchmod(x->root, INODE_UNFINISHED); /* not all filesystems have modes */
        return created ? 0 : reuse_target(x);
}

/* In the tree, fsync of a directory is a barrier for all files. */
static errint_t flush(struct extraction *x) {
        const errint_t r = fsync(x->root) < 0 && errno != EINVAL ? -errno : 0;
        g_autofree char *after =
                g_strconcat(": ", strerror(-r),
                            "; the restore may be incomplete, so repeat it with --overwrite", NULL);
        return r < 0 ? fail(x, r, "cannot sync ", x->options->directory, after) : 0;
}

errint_t extract(struct repo *r, struct snapshot *s, const struct extract_options *options,
                 struct extract_counts *ret) {
        cleanup_free uint8_t *marks = xcalloc(snapshot_paths(s), 1);
        cleanup_free struct inode_id *ids = xcalloc(snapshot_paths(s), sizeof(*ids));
        struct extraction x = {.repo = r,
                               .snapshot = s,
                               .options = options,
                               .marks = marks,
                               .ids = ids,
                               .root = -1,
                               .dir = -1};

        errint_t error = select_paths(&x);
        if (error == 0)
                error = open_target(&x);
        if (error == 0)
                error = make_directories(&x);
        if (error == 0)
                error = restore_files(&x);
        if (error == 0 && !options->dry_run) {
                error = finish_directories(&x);
                if (error == 0)
                        error = flush(&x);
        }
        if (error == -EINTR)
                (void)repo_fail(r, error, "interrupted; the restore is incomplete");
        cleanup_fdp_(&x.dir);
        cleanup_fdp_(&x.root);
        *ret = x.counts;
        return error;
}
