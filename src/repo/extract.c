/* extract.c: see repo/extract.h. Directories are made first, then the other files in order of their
 * inode numbers, which is that of their content. Directories get their attributes last. */
#include "repo/extract.h"

#include "base/env.h"
#include "base/log.h"
#include "core/rule.h"

#include <fcntl.h>
#include <inttypes.h>
#include <linux/limits.h>
#include <stdio.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <sys/xattr.h>
#include <unistd.h>

#define XATTR_NAME_ACL_ACCESS  "system.posix_acl_access"
#define XATTR_NAME_ACL_DEFAULT "system.posix_acl_default"

enum { SELECTED = 1, ANCESTOR = 2, CREATED = 4 };

struct extraction {
        struct repo *repo;
        struct snapshot *snapshot;
        const struct extract_options *options;
        uint8_t *marks; /* by path */
        int root;
        int dir; /* the last one opened, and its path */
        size_t dir_path;
        char temporary[40];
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
                int fd = openat(k == 0 ? x->root : x->dir, name_of(x, next, name),
                                O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
                if (fd < 0)
                        return -errno;
                cleanup_fdp_(&x->dir);
                x->dir = fd;
                x->dir_path = k = next;
        }
        return x->dir;
}

/* --- choosing paths --- */

static errint_t select_path(struct extraction *x, const char *text) {
        g_auto(GStrv) names = g_strsplit(text, "/", -1);
        const char *hint =
                snapshot_has_all_metadata(x->snapshot)
                        ? "; paths begin at the top of the tree, not with the mount point"
                        : " among the names that can be read; restore everything, and look in " SNAPSHOT_LOST;
        size_t at = 0;
        for (char **name = names; *name; name++) {
                size_t len = strlen(*name);
                if (len == 0 || strcmp(*name, ".") == 0)
                        continue;
                size_t i = at + 1;
                while (i < snapshot_paths(x->snapshot) &&
                       (path_at(x, i)->parent != at || path_at(x, i)->len != len ||
                        memcmp(path_at(x, i)->name, *name, len) != 0))
                        i++;
                if (i == snapshot_paths(x->snapshot))
                        return fail(x, -ENOENT, "the backup has no ", text, hint);
                x->marks[at] |= ANCESTOR;
                at = i;
        }
        x->marks[at] |= SELECTED;
        return 0;
}

static errint_t select_paths(struct extraction *x) {
        errint_t r = x->options->n_paths == 0 ? select_path(x, "/") : 0;
        for (size_t i = 0; i < x->options->n_paths && r == 0; i++)
                r = select_path(x, x->options->paths[i]);
        for (size_t i = 1; i < snapshot_paths(x->snapshot); i++)
                x->marks[i] |= x->marks[path_at(x, i)->parent] & SELECTED;
        return r;
}

static errint_t check_target(struct extraction *x) {
        for (size_t i = 1; i < snapshot_paths(x->snapshot); i++) {
                char name[LIMIT_NAME + 1];
                struct stat st;
                int dir = x->marks[i] ? open_directory(x, path_at(x, i)->parent) : -1;
                if (dir < 0 || fstatat(dir, name_of(x, i, name), &st, AT_SYMLINK_NOFOLLOW) < 0)
                        continue;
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

/* --- attributes --- */

/* Those of an existing directory; the security module's stay. */
static errint_t remove_xattrs(int fd) {
        char names[XATTR_LIST_MAX];
        ssize_t n = flistxattr(fd, names, XATTR_LIST_MAX);
        errint_t r = n < 0 && errno != EOPNOTSUPP ? -errno : 0;
        for (ssize_t at = 0; at < n; at += (ssize_t)strlen(names + at) + 1)
                if (!g_str_has_prefix(names + at, "security.") && fremovexattr(fd, names + at) < 0)
                        r = -errno;
        return r;
}

/* The access ACL is set by itself and last, since it may take the permission to set others. */
static errint_t set_xattrs(const struct image_inode *inode, const char *path, bool acl) {
        struct dec d;
        errint_t r = 0;
        dec_init(&d, inode->xattrs, inode->xattrs_len);
        while (dec_left(&d) > 0) {
                size_t len = 0;
                size_t value_len = 0;
                const uint8_t *name = dec_bytes(&d, LIMIT_XATTR_NAME, &len);
                const uint8_t *value = dec_bytes(&d, LIMIT_XATTR_VALUE, &value_len);
                if (d.err < 0)
                        return d.err;
                g_autofree char *text = g_strndup((const char *)name, len);
                if ((strcmp(text, XATTR_NAME_ACL_ACCESS) == 0) == acl &&
                    !xattr_is_reserved(text, len) && lsetxattr(path, text, value, value_len, 0) < 0)
                        r = -errno;
        }
        return r;
}

/* The owner comes first, since changing it clears set-user-ID bits and capabilities. */
static errint_t set_attributes(struct extraction *x, size_t i, int dir, const char *name, int fd) {
        const struct image_inode *inode = &path_at(x, i)->inode->image;
        const struct attr *a = &inode->attr;
        const struct timespec times[] = {{a->atime.sec, a->atime.nsec},
                                         {a->mtime.sec, a->mtime.nsec}};
        char path[LIMIT_NAME + 32];
        mode_t mode = a->mode & 07777;
        errint_t r = 0;

        if (fchownat(dir, name, a->uid, a->gid, AT_SYMLINK_NOFOLLOW) < 0) {
                mode &= ~(mode_t)(S_ISUID | S_ISGID);
                if (geteuid() == 0) /* other users get files of their own, as from tar */
                        r = problem(x, i, "set the owner", -errno);
        }
        (void)snprintf(path, sizeof(path), "/proc/self/fd/%d/%s", dir, name);
        errint_t removed = S_ISDIR(a->mode) && !(x->marks[i] & CREATED) ? remove_xattrs(fd) : 0;
        errint_t set = set_xattrs(inode, path, false);
        errint_t error = set_xattrs(inode, path, true);
        error = removed < 0 ? removed : set < 0 ? set : error;
        if (r == 0 && error < 0) /* ENOSPC here only says that they are too large */
                report(x, i, "set the extended attributes", error);
        if (r == 0 && !S_ISLNK(a->mode) &&
            (fd >= 0 ? fchmod(fd, mode) : fchmodat(dir, name, mode, AT_SYMLINK_NOFOLLOW)) < 0)
                r = problem(x, i, "set the mode", -errno);
        if (r == 0 &&
            (fd >= 0 ? futimens(fd, times) : utimensat(dir, name, times, AT_SYMLINK_NOFOLLOW)) < 0)
                r = problem(x, i, "set the times", -errno);
        return r;
}

/* A default ACL of an existing directory must not add to the permissions of what is restored. */
static void drop_inherited_acl(const struct extraction *x, size_t i, int fd) {
        if (x->marks[path_at(x, i)->parent] & CREATED)
                return;
        (void)fremovexattr(fd, XATTR_NAME_ACL_ACCESS); /* usually there is none */
        if (path_at(x, i)->is_directory)
                (void)fremovexattr(fd, XATTR_NAME_ACL_DEFAULT);
}

/* --- directories --- */

static errint_t make_directories(struct extraction *x) {
        errint_t r = 0;
        for (size_t i = 1; i < snapshot_paths(x->snapshot) && r == 0; i++) {
                char name[LIMIT_NAME + 1];
                if (!x->marks[i] || !path_at(x, i)->is_directory)
                        continue;
                int dir = open_directory(x, path_at(x, i)->parent);
                errint_t error = dir < 0                                       ? dir
                                 : mkdirat(dir, name_of(x, i, name), 0700) < 0 ? -errno
                                                                               : 0;
                if (error < 0 && error != -EEXIST) {
                        r = problem(x, i, "create the directory", error);
                        continue;
                }
                x->counts.directories++;
                x->marks[i] |= error == 0 ? CREATED : 0;
                if (error == 0 && !(x->marks[path_at(x, i)->parent] & CREATED))
                        drop_inherited_acl(x, i, open_directory(x, i));
                r = repo_check_interrupt(x->repo);
        }
        return r;
}

static errint_t finish_directories(struct extraction *x) {
        errint_t r = 0;
        for (size_t i = snapshot_paths(x->snapshot); i-- > 0 && r == 0;) {
                const struct snapshot_path *p = path_at(x, i);
                bool ours = (x->marks[i] & CREATED) ||
                            ((x->marks[i] & SELECTED) && x->options->overwrite && i != 0);
                x->counts.lost +=
                        p->is_directory && (x->marks[i] & SELECTED) && !p->inode && p->ino != 0;
                int fd = p->is_directory && ours && p->inode ? open_directory(x, i) : -1;
                if (fd >= 0)
                        r = set_attributes(x, i, fd, ".", fd);
        }
        return r;
}

/* --- other files --- */

struct output {
        int fd;
        errint_t error;
};

static errint_t write_data(void *ctx, uint64_t offset, const void *p, size_t n) {
        struct output *out = ctx;
        for (size_t at = 0; at < n && out->error == 0;) {
                ssize_t done = pwrite(out->fd, (const char *)p + at, n - at, (off_t)(offset + at));
                out->error = done < 0 ? -errno : 0;
                at += done < 0 ? 0 : (size_t)done;
        }
        return out->error;
}

static errint_t copy_data(void *ctx, uint64_t offset, const void *p, size_t n) {
        memcpy((char *)ctx + offset, p, n);
        return 0;
}

/* The error of a system call is left in out->error; others are returned. */
static errint_t create(struct extraction *x, size_t i, int dir, const char *name,
                       struct output *out) {
        const struct snapshot_inode *inode = path_at(x, i)->inode;
        const struct attr *a = &inode->image.attr;
        if (S_ISLNK(a->mode)) {
                g_autofree char *target = g_malloc0(a->size + 1);
                errint_t r = snapshot_read(x->snapshot, inode, copy_data, target);
                out->error = r == 0 && symlinkat(target, dir, name) < 0 ? -errno : 0;
                return r;
        }
        if (!S_ISREG(a->mode)) {
                dev_t device = makedev((a->rdev >> 8) & 0xfff,
                                       (a->rdev & 0xff) | ((a->rdev >> 12) & 0xfff00));
                out->error = mknodat(dir, name, (a->mode & S_IFMT) | 0600, device) < 0 ? -errno : 0;
                return 0;
        }
        out->fd = openat(dir, name, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
        if (out->fd < 0) {
                out->error = -errno;
                return 0;
        }
        drop_inherited_acl(x, i, out->fd);
        errint_t r = snapshot_read(x->snapshot, inode, write_data, out);
        if (r == 0 && inode->content_len < a->size && ftruncate(out->fd, (off_t)a->size) < 0)
                out->error = -errno;
        return out->error < 0 ? 0 : r;
}

static errint_t link_to(struct extraction *x, size_t first, int dir, const char *name) {
        char first_name[LIMIT_NAME + 1];
        int from = open_directory(x, path_at(x, first)->parent);
        return from < 0                                                        ? from
               : linkat(from, name_of(x, first, first_name), dir, name, 0) < 0 ? -errno
                                                                               : 0;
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
        const char *name = in_place ? final : x->temporary;
        struct output out = {.fd = -1, .error = first != 0 ? link_to(x, first, dir, name) : 0};
        errint_t r = first == 0 ? create(x, i, dir, name, &out) : 0;
        if (r == 0 && out.error == 0 && first == 0)
                r = set_attributes(x, i, dir, name, out.fd);
        if (out.fd >= 0 && close(out.fd) < 0 && out.error == 0)
                out.error = -errno;
        if (r == 0 && out.error == 0 && !in_place && renameat(dir, name, dir, final) < 0)
                out.error = -errno;

        if (r == 0 && out.error == 0) {
                x->marks[i] |= CREATED;
                bool regular = S_ISREG(p->inode->image.attr.mode);
                x->counts.files += regular;
                x->counts.others += !regular;
                x->counts.bytes += regular && first == 0 ? p->inode->image.attr.size : 0;
                return 0;
        }
        if (out.error != -EEXIST)
                (void)unlinkat(dir, name, 0); /* if it was created at all */
        x->counts.lost += r == -ENODATA;
        return r == -ENODATA ? 0 : r < 0 ? r : problem(x, i, "create it", out.error);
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
                r = repo_check_interrupt(x->repo);
                if (r == 0)
                        r = restore_file(x, i,
                                         path_at(x, last)->ino == path_at(x, i)->ino ? last : 0);
                last = x->marks[i] & CREATED ? i : last;
        }
        return r;
}

static errint_t open_target(struct extraction *x) {
        const char *path = x->options->directory;
        bool missing = access(path, F_OK) < 0;
        if (g_mkdir_with_parents(path, 0700) == 0)
                x->root = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
        if (x->root < 0) {
                errint_t error = -errno;
                g_autofree char *after = g_strdup_printf(": %s", strerror(-error));
                return fail(x, error, "cannot use the directory ", path, after);
        }
        if (!missing)
                return check_target(x);
        drop_inherited_acl(x, 0, x->root);
        x->marks[0] |= CREATED;
        return 0;
}

errint_t extract(struct repo *r, struct snapshot *s, const struct extract_options *options,
                 struct extract_counts *ret) {
        cleanup_free uint8_t *marks = xcalloc(snapshot_paths(s), 1);
        struct extraction x = {.repo = r,
                               .snapshot = s,
                               .options = options,
                               .marks = marks,
                               .root = -1,
                               .dir = -1};
        (void)snprintf(x.temporary, sizeof(x.temporary), ".restoring-%016" PRIx64,
                       env_random64(env_system()));

        errint_t error = select_paths(&x);
        if (error == 0)
                error = open_target(&x);
        if (error == 0)
                error = make_directories(&x);
        if (error == 0)
                error = restore_files(&x);
        if (error == 0)
                error = finish_directories(&x);
        if (error == -EINTR)
                (void)repo_fail(r, error, "interrupted; the restore is incomplete");
        cleanup_fdp_(&x.dir);
        cleanup_fdp_(&x.root);
        *ret = x.counts;
        return error;
}
