/* target_disk.c: see target_disk.h. */
#include "rollout/target_disk.h"

#include "base/io.h"
#include "base/text.h"
#include "rollout/target.h"

#include <fcntl.h>
#include <linux/openat2.h>
#include <sys/syscall.h>
#include <sys/sysmacros.h>
#include <unistd.h>

#define CHUNK       (64U * 1024U)
#define FEW_FLUSHES 64U

static void (*on_progress)(void *ctx);
static void *progress_ctx;

void target_on_progress(void (*progress)(void *ctx), void *ctx) {
        on_progress = progress;
        progress_ctx = ctx;
}

char *disk_refusal(const char *path, const char *text) {
        cleanup_free char *shown = text_shown(path);

        return g_strdup_printf("%s: %s", shown, text);
}

char *disk_problem(const char *path, errint_t r) {
        if (r == -EXDEV)
                return disk_refusal(path, "it is a mount point, or below one in the target; "
                                          "unmount that, or choose another target");
        return r < 0 ? disk_refusal(path, inode_strerror(r)) : NULL;
}

/* A descriptor or -errno. Whatever is no directory counts as missing. */
static int open_directory(const char *path, int flags) {
        struct open_how how = {.flags = (uint64_t)(flags | O_DIRECTORY | O_CLOEXEC),
                               .resolve = RESOLVE_NO_SYMLINKS};

        if (on_progress)
                on_progress(progress_ctx);
        const int fd = (int)syscall(SYS_openat2, AT_FDCWD, path, &how, sizeof(how));
        return fd >= 0 ? fd : errno == ELOOP || errno == ENOTDIR ? -ENOENT : -errno;
}

static int open_parent(const char *path) {
        g_autofree char *parent = g_path_get_dirname(path);

        return open_directory(parent, O_PATH);
}

static const char *name_of(const char *path) {
        return path[1] ? strrchr(path, '/') + 1 : ".";
}

struct statx disk_stat(const char *path) {
        cleanup_fd int dir = open_parent(path);
        struct statx st;

        return dir >= 0 && statx(dir, name_of(path), AT_SYMLINK_NOFOLLOW, RECALL_STATX, &st) == 0
                       ? st
                       : (struct statx){0};
}

int64_t disk_ctime_us(const char *path) {
        const struct statx st = disk_stat(path);

        return st.stx_ctime.tv_sec * G_USEC_PER_SEC + st.stx_ctime.tv_nsec / 1000;
}

errint_t disk_read(const char *path, struct mounted_state *ret) {
        cleanup_fd int self = open_directory(path, O_PATH); /* it may be a mount point */
        cleanup_fd int dir = open_parent(path);

        *ret = (struct mounted_state){0};
        if (dir < 0)
                return dir == -ENOENT ? 0 : dir;
        return self >= 0 ? mounted_read_at(self, ".", ret)
                         : mounted_read_at(dir, name_of(path), ret);
}

static errint_t digest_content(int path_fd, mode_t mode, struct target_digest *ret) {
        cleanup_fd int fd =
                S_ISREG(mode) ? mounted_open_quietly(fd_path(path_fd, (char[32]){0})) : -1;
        char buffer[CHUNK];
        bool is_empty = true;
        struct sha256 h;

        sha256_begin(&h);
        if (S_ISLNK(mode)) {
                const ssize_t n = readlinkat(path_fd, "", buffer, CHUNK);
                if (n < 0)
                        return -errno;
                sha256_add(&h, buffer, (size_t)n);
                is_empty = n == 0;
        }
        for (size_t n = CHUNK; S_ISREG(mode) && n == CHUNK; is_empty &= n == 0) {
                const errint_t r = fd < 0 ? fd : io_read_all(fd, buffer, CHUNK, &n);
                if (r < 0)
                        return r;
                sha256_add(&h, buffer, n);
        }
        *ret = (struct target_digest){0};
        if (!is_empty)
                sha256_end(&h, ret->bytes);
        return 0;
}

/* A descriptor or -errno. Only a directory may be a mount point. */
static int open_inode(const char *path, mode_t *ret_mode) {
        cleanup_fd int dir = open_parent(path);
        cleanup_fd int fd = dir < 0 ? dir : inode_open(dir, name_of(path), O_PATH, INODE_ANY);
        struct statx st;

        if (fd < 0 || statx(fd, "", AT_EMPTY_PATH, STATX_TYPE, &st) < 0)
                return fd < 0 ? fd : -errno;
        if (st.stx_attributes & STATX_ATTR_MOUNT_ROOT && !S_ISDIR(st.stx_mode))
                return -EXDEV;
        *ret_mode = st.stx_mode;
        return steal_fd(&fd);
}

errint_t disk_describe(const char *path, struct mounted_state *ret,
                       struct target_digest *ret_digest) {
        mode_t mode = 0;
        cleanup_fd int fd = open_inode(path, &mode);

        *ret = (struct mounted_state){0};
        if (fd < 0)
                return fd == -ENOENT ? 0 : fd;
        const errint_t r = ret_digest ? digest_content(fd, mode, ret_digest) : 0;
        return r ?: mounted_read_attributes(fd, ret);
}

errint_t disk_digest(const char *path, struct target_digest *ret) {
        mode_t mode = 0;
        cleanup_fd int fd = open_inode(path, &mode);

        return fd < 0 ? fd : digest_content(fd, mode, ret);
}

errint_t disk_list(const char *path, GPtrArray **ret_names) {
        cleanup_fd int fd = open_directory(path, O_PATH);
        CLEANUP(mounted_walk_done)
        struct mounted_walk walk = {.root = fd, .sorted = true, .foreign = true};
        errint_t r = fd < 0 ? fd : mounted_walk_enter(&walk, "/");

        *ret_names = g_ptr_array_new_with_free_func(g_free);
        for (const struct mounted_entry *e; (e = mounted_walk_next(&walk));)
                g_ptr_array_add(*ret_names, g_strdup(e->name));
        return r == -ENOENT ? 0 : r;
}

static errint_t flush_and_close(int descriptor) {
        cleanup_fd int fd = descriptor;

        return fd < 0 ? fd : fsync(fd) < 0 ? -errno : 0;
}

errint_t disk_flush(const char *directory) {
        errint_t r = flush_and_close(open_directory(directory, O_RDONLY));

        return r == -ENOENT ? 0 : r;
}

errint_t disk_flush_parent(const char *path) {
        g_autofree char *parent = g_path_get_dirname(path);

        return disk_flush(parent);
}

static errint_t flush_file(const char *path) {
        cleanup_fd int dir = open_parent(path);

        return flush_and_close(
                dir < 0 ? dir : inode_open(dir, name_of(path), O_RDONLY | O_NONBLOCK, INODE_ANY));
}

static errint_t flush_filesystem(const char *path, bool is_directory) {
        g_autofree char *directory = is_directory ? g_strdup(path) : g_path_get_dirname(path);
        cleanup_fd int fd = open_directory(directory, O_RDONLY);

        return fd < 0 ? fd : syncfs(fd) < 0 ? -errno : 0;
}

/* syncfs also waits for other programs' data, so it pays only for many paths. It need not flush the
 * device's cache, hence the one fsync after it. */
errint_t disk_flush_all(const GPtrArray *paths) {
        const bool many = paths->len > FEW_FLUSHES;
        dev_t flushed = 0;
        errint_t r = 0;

        for (guint i = 0; r == 0 && i < paths->len; i++) {
                const char *path = paths->pdata[i];
                const struct statx st = disk_stat(path);
                const dev_t device = makedev(st.stx_dev_major, st.stx_dev_minor);
                const bool is_directory = S_ISDIR(st.stx_mode);
                if ((!is_directory && !S_ISREG(st.stx_mode)) || (many && device == flushed))
                        continue;
                r = many ? flush_filesystem(path, is_directory) : 0;
                r = r ?: is_directory ? disk_flush(path) : flush_file(path);
                flushed = device;
        }
        return r;
}

/* Once its blocks are written, the next journal commit covers the file. If the call is not
 * supported, the flush does the writing. */
static errint_t fill_and_write_out(void *content, int fd) {
        const errint_t r = inode_fill_from_blob(content, fd);
        const unsigned flags =
                SYNC_FILE_RANGE_WAIT_BEFORE | SYNC_FILE_RANGE_WRITE | SYNC_FILE_RANGE_WAIT_AFTER;

        if (r == 0 && sync_file_range(fd, 0, 0, flags) < 0 &&
            (errno == EIO || errno == ENOSPC || errno == EDQUOT))
                return -errno;
        return r;
}

/* An xattr that could be read may need privileges to be set. The file matters more. */
static errint_t without_xattr(void *ctx, enum inode_step step, const char *xattr, errint_t error) {
        (void)ctx, (void)xattr;
        return step == INODE_XATTR && (error == -EPERM || error == -EACCES || error == -EOPNOTSUPP)
                       ? 0
                       : error;
}

static errint_t if_unsupported(void *ctx, enum inode_step step, const char *xattr, errint_t error) {
        return error == -EOPNOTSUPP ? without_xattr(ctx, step, xattr, error) : error;
}

errint_t disk_write(const char *path, const struct txn_node *node) {
        cleanup_fd int dir = open_parent(path);
        char text[LIMIT_PATH + 1];
        struct inode_spec spec = mounted_spec(node, text);
        struct inode_id id = INODE_ANY;

        spec.attr.atime = spec.attr.mtime = (struct timestamp){.nsec = UTIME_OMIT};
        spec.fill = fill_and_write_out;
        spec.refused = S_ISDIR(node->mode) ? if_unsupported : without_xattr;
        errint_t r = dir < 0 ? dir : inode_create(dir, name_of(path), &spec, &id);
        if (S_ISDIR(node->mode) && (r == 0 || r == -EEXIST))
                return inode_update(dir, name_of(path), id, &spec);
        return r;
}

errint_t disk_create(const char *path, const struct txn_node *node) {
        const errint_t r = disk_write(path, node);

        return r == 0 && S_ISREG(node->mode) ? flush_file(path) : r;
}

/* NOLINTNEXTLINE(misc-no-recursion): once for each missing component */
errint_t disk_create_parents(const char *path, mode_t mode) {
        const struct txn_node node = {.mode = S_IFDIR | mode, .uid = geteuid(), .gid = getegid()};
        g_autofree char *parent = g_path_get_dirname(path);

        if (!parent[1] || disk_stat(parent).stx_mode)
                return 0;
        errint_t r = disk_create_parents(parent, mode) ?: disk_create(parent, &node);
        const struct statx st = disk_stat(parent);
        if (r == INODE_REPLACED && st.stx_mode == node.mode && st.stx_uid == node.uid)
                r = 0; /* another service's runner has begun to fill it */
        return r ?: disk_flush_parent(parent);
}

errint_t disk_rename(const char *from, const char *to, unsigned flags) {
        cleanup_fd int a = open_parent(from), b = open_parent(to);

        if (a < 0 || b < 0)
                return MIN_OF(a, b);
        return renameat2(a, name_of(from), b, name_of(to), flags) < 0 ? -errno : 0;
}

errint_t disk_touch(const char *path) {
        cleanup_fd int dir = open_parent(path);

        return dir < 0                                                        ? dir
               : utimensat(dir, name_of(path), NULL, AT_SYMLINK_NOFOLLOW) < 0 ? -errno
                                                                              : 0;
}

errint_t disk_link(const char *from, const char *to) {
        cleanup_fd int a = open_parent(from), b = open_parent(to);

        return a < 0 || b < 0 ? MIN_OF(a, b)
                              : inode_link(a, name_of(from), INODE_ANY, b, name_of(to));
}

errint_t disk_remove(const char *path) {
        cleanup_fd int dir = open_parent(path);
        errint_t r = dir < 0 ? dir : inode_remove(dir, name_of(path));

        return r == -ENOENT ? 0 : r;
}

/* --- whole directories */

static uint64_t identity(struct statx st) {
        return S_ISDIR(st.stx_mode) ? DISK_DIRECTORY : st.stx_ino;
}

static uint64_t scanned(GTree *scan, const char *relative) {
        const uint64_t *id = scan ? g_tree_lookup(scan, relative) : NULL;

        return id ? *id : 0;
}

/* NOLINTNEXTLINE(misc-no-recursion): bounded by the length of a path */
static errint_t scan_path(GTree *scan, const char *path, size_t prefix) {
        const struct statx st = disk_stat(path);
        const uint64_t id = identity(st);
        g_autoptr(GPtrArray) names = NULL;

        if (st.stx_attributes & STATX_ATTR_MOUNT_ROOT)
                return -EXDEV;
        if (id)
                g_tree_insert(scan, g_strdup(path + prefix), g_memdup2(&id, sizeof(id)));
        errint_t r = id == DISK_DIRECTORY ? disk_list(path, &names) : 0;
        for (guint i = 0; r == 0 && names && i < names->len; i++) {
                g_autofree char *child = g_build_filename(path, names->pdata[i], NULL);
                r = scan_path(scan, child, prefix);
        }
        return r;
}

errint_t disk_scan(const char *directory, GTree **ret) {
        *ret = g_tree_new_full(path_compare, NULL, g_free, g_free);
        return scan_path(*ret, directory, strlen(directory));
}

/* Removes from the directory what was in `base` and is not in `now`, or has another type there. */
static errint_t remove_gone(const char *directory, GTree *base, GTree *now) {
        for (GTreeNode *at = g_tree_node_last(base); at; at = g_tree_node_previous(at)) {
                const char *relative = g_tree_node_key(at);
                const uint64_t was = scanned(base, relative), is = scanned(now, relative);
                if (is && (is == DISK_DIRECTORY) == (was == DISK_DIRECTORY))
                        continue;
                g_autofree char *path = g_strconcat(directory, relative, NULL);
                errint_t r = identity(disk_stat(path)) == was ? disk_remove(path) : 0;
                if (r < 0 && r != -ENOTEMPTY)
                        return r;
        }
        return 0;
}

errint_t disk_remove_all(const char *directory) {
        g_autoptr(GTree) scan = NULL;

        return disk_scan(directory, &scan) ?: remove_gone(directory, scan, NULL);
}

static errint_t mirror_path(const char *from, const char *to, const char *scratch, uint64_t was,
                            uint64_t *is) {
        const uint64_t there = identity(disk_stat(to));
        DISK_STATE(directory);

        if (there && there != was)
                return 0;
        if (*is == DISK_DIRECTORY) {
                errint_t r = disk_read(from, &directory);
                return S_ISDIR(directory.node.mode) ? disk_create(to, &directory.node) : r;
        }
        errint_t r = disk_remove(scratch) ?: disk_link(from, scratch);
        *is = r == 0 ? identity(disk_stat(scratch)) : was; /* it may have changed since the scan */
        return r ?: disk_rename(scratch, to, there ? 0 : RENAME_NOREPLACE);
}

errint_t disk_mirror(const char *from, const char *to, const char *scratch, GTree **base) {
        g_autoptr(GTree) old = g_steal_pointer(base);
        errint_t r = disk_scan(from, base);

        if (r == 0 && old)
                r = remove_gone(to, old, *base);
        for (GTreeNode *at = g_tree_node_first(*base); r == 0 && at; at = g_tree_node_next(at)) {
                const char *relative = g_tree_node_key(at);
                if (scanned(old, relative) == scanned(*base, relative))
                        continue;
                g_autofree char *a = g_strconcat(from, relative, NULL);
                g_autofree char *b = g_strconcat(to, relative, NULL);
                r = mirror_path(a, b, scratch, scanned(old, relative), g_tree_node_value(at));
                if (r == -ENOENT || r == -EEXIST) /* another program was faster */
                        r = 0;
        }
        return r;
}
