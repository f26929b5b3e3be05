/* mounted_read.c: the reading half of mounted.h. */
#include "mounted/mounted.h"

#include "base/compare.h"
#include "base/io.h"
#include "mounted/binds.h"

#include <dirent.h>
#include <fcntl.h>
#include <linux/limits.h>
#include <linux/openat2.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/xattr.h>
#include <unistd.h>

#define VIRTUAL "/.coterie"

bool path_is_below(const char *path, const char *directory) {
        size_t n = strcmp(directory, "/") == 0 ? 0 : strlen(directory);

        return directory[0] && strncmp(path, directory, n) == 0 && path[n] == '/' && path[n + 1];
}

GPtrArray *path_directories_above(const char *path) {
        GPtrArray *all = g_ptr_array_new_with_free_func(g_free);

        for (const char *slash = path; slash && path[1]; slash = strchr(slash + 1, '/'))
                g_ptr_array_add(all, g_strndup(path, (size_t)MAX_OF(slash - path, 1)));
        return all;
}

bool path_go_up(char *path) {
        char *slash = strrchr(path, '/');

        if (!path[1])
                return false;
        slash[slash == path] = '\0';
        return true;
}

int path_compare(const void *a, const void *b, void *unused) {
        (void)unused;
        return txn_path_cmp(a, b);
}

static int open_beneath(int parent, const char *path, int flags, uint64_t resolve) {
        struct open_how how = {.flags = (uint64_t)(flags | O_NOFOLLOW | O_CLOEXEC),
                               .resolve = RESOLVE_BENEATH | RESOLVE_NO_SYMLINKS | resolve};

        return (int)syscall(SYS_openat2, parent, path, &how, sizeof(how));
}

static int open_name(int parent, const char *name, int flags) {
        const int fd = open_beneath(parent, name, flags, RESOLVE_NO_XDEV);

        if (fd >= 0 || errno != EXDEV)
                return fd;
        if (!binds_is_in_place(parent, name)) {
                errno = EXDEV;
                return -1;
        }
        return open_beneath(parent, name, flags, 0);
}

int mounted_jump(int root, const char *path, size_t len) {
        g_autofree char *relative = len > 1 ? g_strndup(path + 1, len - 1) : g_strdup(".");
        const int fd = open_beneath(root, relative, O_PATH | O_DIRECTORY, RESOLVE_NO_XDEV);

        if (fd >= 0)
                return fd;
        return errno == ENOENT ? -ENOENT : -EAGAIN;
}

static int walk_to_parent(int root, const char *path) {
        g_auto(GStrv) names = g_strsplit(path + 1, "/", 0);
        int fd = open_name(root, ".", O_PATH);

        if (fd < 0)
                return -errno;
        for (size_t i = 0; names[i] && names[i + 1]; i++) {
                cleanup_fd int above = fd;
                if ((fd = open_name(above, names[i], O_PATH | O_DIRECTORY)) < 0)
                        return errno == ELOOP ? -ENOTDIR : -errno;
        }
        return fd;
}

static bool has_valid_names(const char *path) {
        for (const char *slash = path; path[1] && *slash;) {
                const char *name = slash + 1;
                slash = strchrnul(name, '/');
                if (!op_name_valid(name, (size_t)(slash - name)))
                        return false;
        }
        return true;
}

errint_t mounted_parent(int root, const char *path, int *ret_fd, const char **ret_name) {
        if (path[0] != '/' || strcmp(path, VIRTUAL) == 0 || path_is_below(path, VIRTUAL) ||
            !has_valid_names(path))
                return -EINVAL;
        int fd = mounted_jump(root, path, (size_t)(strrchr(path, '/') - path));
        if (fd == -EAGAIN)
                fd = walk_to_parent(root, path);
        if (fd < 0)
                return fd;
        *ret_fd = fd;
        *ret_name = path[1] ? strrchr(path, '/') + 1 : ".";
        return 0;
}

/* Zeros if the path cannot be reached. */
static struct stat stat_of(int root, const char *path) {
        cleanup_fd int parent = -1;
        const char *name = "";
        struct stat st;

        if (mounted_parent(root, path, &parent, &name) < 0 ||
            fstatat(parent, name, &st, AT_SYMLINK_NOFOLLOW) < 0)
                return (struct stat){};
        return st;
}

uint32_t mounted_type(int root, const char *path) {
        return stat_of(root, path).st_mode & S_IFMT;
}

bool mounted_is_virtual_link(int root, const char *path) {
        const struct stat st = stat_of(root, path);

        return S_ISLNK(st.st_mode) && st.st_ino >= INO_RESERVED;
}

/* Another filesystem may have namespaces that the mount would not show again. */
static bool tree_can_hold(const char *name) {
        return g_str_has_prefix(name, "user.") || g_str_has_prefix(name, "trusted.") ||
               g_str_has_prefix(name, "security.") || g_str_has_prefix(name, "system.posix_acl_");
}

static errint_t xattr_names(int fd, GPtrArray **ret) {
        cleanup_free char *list = xmalloc(XATTR_LIST_MAX);
        char path[32];
        ssize_t n = listxattr(fd_path(fd, path), list, XATTR_LIST_MAX);

        if (n < 0 && errno != EOPNOTSUPP)
                return -errno;
        *ret = g_ptr_array_new_with_free_func(free);
        for (const char *name = list; n > 0 && name < list + n; name += strlen(name) + 1)
                if (tree_can_hold(name))
                        g_ptr_array_add(*ret, xstrdup(name));
        g_ptr_array_sort(*ret, compare_string_elements);
        return 0;
}

static errint_t read_xattrs(int fd, struct txn_node *x) {
        cleanup_free char *value = xmalloc(LIMIT_XATTR_VALUE);
        g_autoptr(GPtrArray) names = NULL;
        CLEANUP(enc_done) struct enc e;
        char path[32];

        enc_init(&e, OP_HEAD_MAX);
        errint_t r = xattr_names(fd, &names);
        for (size_t i = 0; names && i < names->len; i++) {
                ssize_t n = getxattr(fd_path(fd, path), names->pdata[i], value, LIMIT_XATTR_VALUE);
                if (n < 0)
                        return -errno;
                enc_text(&e, names->pdata[i]);
                enc_bytes(&e, value, (size_t)n);
        }
        x->xattrs = g_memdup2(e.data, e.len);
        x->xattrs_len = e.len;
        return r < 0 ? r : e.err;
}

int mounted_open_quietly(const char *path) {
        int fd = open(path, O_RDONLY | O_NOATIME | O_CLOEXEC);

        if (fd < 0 && errno == EPERM)
                fd = open(path, O_RDONLY | O_CLOEXEC);
        return fd < 0 ? -errno : fd;
}

static errint_t read_content(int path_fd, const struct stat *st, struct blob **ret) {
        size_t size = (size_t)st->st_size, at = 0;
        char path[32];

        if (size > LIMIT_FILE_SIZE_MAX)
                return -EFBIG;
        cleanup_free char *p = try_malloc(size + 1);
        if (!p)
                return -ENOMEM;
        if (S_ISLNK(st->st_mode)) {
                ssize_t n = readlinkat(path_fd, "", p, size + 1);
                return n < 0 ? -errno : blob_from_bytes(p, (size_t)n, ret);
        }
        cleanup_fd int fd = mounted_open_quietly(fd_path(path_fd, path));
        errint_t r = fd < 0 ? fd : io_read_all(fd, p, size, &at);
        return r < 0 ? r : blob_from_bytes(p, at, ret);
}

void mounted_state_done(struct mounted_state *s) {
        g_free((void *)(uintptr_t)s->node.xattrs);
        blob_unref(s->node.content);
}

bool mounted_same(const struct txn_node *a, const struct txn_node *b) {
        return a->mode == b->mode && a->uid == b->uid && a->gid == b->gid && a->rdev == b->rdev &&
               a->xattrs_len == b->xattrs_len &&
               (a->xattrs_len == 0 || memcmp(a->xattrs, b->xattrs, a->xattrs_len) == 0) &&
               blob_equal(a->content, b->content);
}

static errint_t absent(struct mounted_state *ret) {
        *ret = (struct mounted_state){0};
        return 0;
}

static errint_t read_inode(int fd, bool with_content, struct mounted_state *ret) {
        struct stat st;

        if (fd < 0 || fstat(fd, &st) < 0)
                return errno == ENOENT ? absent(ret) : -errno;
        struct mounted_state x = {
                .ino = st.st_ino,
                .nlink = (uint32_t)st.st_nlink,
                .node = {.atime = {st.st_atim.tv_sec, (uint32_t)st.st_atim.tv_nsec},
                         .mtime = {st.st_mtim.tv_sec, (uint32_t)st.st_mtim.tv_nsec},
                         .mode = st.st_mode,
                         .uid = st.st_uid,
                         .gid = st.st_gid,
                         .rdev = (uint32_t)st.st_rdev}};
        errint_t r = read_xattrs(fd, &x.node);
        if (r == 0 && with_content && (S_ISREG(st.st_mode) || S_ISLNK(st.st_mode)))
                r = read_content(fd, &st, &x.node.content);
        if (r < 0)
                mounted_state_done(&x);
        else
                *ret = x;
        return r;
}

errint_t mounted_read_attributes(int fd, struct mounted_state *ret) {
        return read_inode(fd, false, ret);
}

errint_t mounted_read_at(int parent, const char *name, struct mounted_state *ret) {
        cleanup_fd int fd = open_name(parent, name, O_PATH);

        return read_inode(fd, true, ret);
}

errint_t mounted_read(int root, const char *path, struct mounted_state *ret) {
        CLEANUP(mounted_cursor_done) struct mounted_cursor cursor = {.root = root};

        return mounted_cursor_read(&cursor, path, ret);
}

void mounted_cursor_done(struct mounted_cursor *c) {
        if (c->directory)
                cleanup_fdp_(&c->fd);
        g_clear_pointer(&c->directory, g_free);
}

/* The root's entries always go through mounted_parent, which knows the virtual name. */
static bool is_at(const struct mounted_cursor *c, const char *path) {
        if (!c->directory || !c->directory[1] || !g_str_has_prefix(path, c->directory))
                return false;
        const char *name = path + strlen(c->directory);
        return op_name_valid(name, strlen(name));
}

errint_t mounted_cursor_parent(struct mounted_cursor *c, const char *path, int *ret_fd,
                               const char **ret_name) {
        if (!is_at(c, path)) {
                mounted_cursor_done(c);
                const errint_t r = mounted_parent(c->root, path, &c->fd, ret_name);
                if (r < 0 && r != -ENOENT)
                        return r;
                if (r < 0)
                        c->fd = r;
                c->directory = g_strndup(path, (size_t)(strrchr(path, '/') - path) + 1);
        }
        if (c->fd < 0)
                return c->fd;
        *ret_fd = c->fd;
        *ret_name = path[1] ? path + strlen(c->directory) : ".";
        return 0;
}

errint_t mounted_cursor_read(struct mounted_cursor *c, const char *path,
                             struct mounted_state *ret) {
        const char *name = "";
        int parent = -1;
        const errint_t r = mounted_cursor_parent(c, path, &parent, &name);

        if (r == -ENOENT || r == -ENOTDIR)
                return absent(ret);
        return r < 0 ? r : mounted_read_at(parent, name, ret);
}

static struct mounted_entry *entry_new(const char *directory, const char *name) {
        g_autofree char *path = g_build_filename(directory, name, NULL);
        const size_t len = strlen(path);
        struct mounted_entry *x = xcalloc(1, sizeof(*x) + len + 1);

        x->path_size = len + 1;
        memcpy(x->path, path, x->path_size);
        x->name = x->path + len - strlen(name);
        return x;
}

static errint_t list_entries(int root, const char *path, bool in_tree, GPtrArray **ret_entries) {
        g_autoptr(GPtrArray) entries = g_ptr_array_new_with_free_func(free);
        cleanup_fd int parent = -1, fd = -1;
        const struct dirent *e;
        const char *name = "";
        DIR *d;
        errint_t r = mounted_parent(root, path, &parent, &name);

        if (r < 0)
                return r;
        if ((fd = open_name(parent, name, O_RDONLY | O_DIRECTORY)) < 0 || !(d = fdopendir(fd)))
                return -errno;
        (void)steal_fd(&fd); /* d owns it */
        for (errno = 0; (e = readdir(d)); errno = 0) {
                size_t n = strlen(e->d_name);
                if (!op_name_valid(e->d_name, n) || (in_tree && e->d_ino >= INO_RESERVED))
                        continue;
                struct mounted_entry *x = entry_new(path, e->d_name);
                x->ino = e->d_ino;
                x->is_directory = e->d_type == DT_DIR;
                g_ptr_array_add(entries, x);
        }
        r = -errno;
        (void)closedir(d); /* only read */
        if (r == 0)
                *ret_entries = steal_pointer(&entries);
        return r;
}

errint_t mounted_list(int root, const char *path, GPtrArray **ret_entries) {
        return list_entries(root, path, true, ret_entries);
}

/* --- walking */

static int by_name(const void *a, const void *b) {
        return strcmp((*(struct mounted_entry *const *)a)->name,
                      (*(struct mounted_entry *const *)b)->name);
}

void mounted_walk_add(struct mounted_walk *w, const char *path) {
        g_queue_push_tail(&w->todo, entry_new("", path));
}

errint_t mounted_walk_enter(struct mounted_walk *w, const char *directory) {
        g_autoptr(GPtrArray) entries = NULL;
        errint_t r = list_entries(w->root, directory, !w->foreign, &entries);

        if (entries && w->sorted)
                g_ptr_array_sort(entries, by_name);
        for (guint i = 0; entries && i < entries->len; i++)
                g_queue_push_tail(&w->todo, steal_pointer(&entries->pdata[i]));
        return r;
}

const struct mounted_entry *mounted_walk_next(struct mounted_walk *w) {
        free(w->current);
        w->current = g_queue_pop_head(&w->todo);
        return w->current;
}

void mounted_walk_done(struct mounted_walk *w) {
        free(w->current);
        g_queue_clear_full(&w->todo, free);
}

static void names_free(void *p) {
        g_ptr_array_unref(p);
}

GHashTable *mounted_index(int root) {
        GHashTable *index = g_hash_table_new_full(g_int64_hash, g_int64_equal, g_free, names_free);
        CLEANUP(mounted_walk_done) struct mounted_walk walk = {.root = root};

        (void)mounted_walk_enter(&walk, "/"); /* what cannot be listed counts as not found */
        for (const struct mounted_entry *e; (e = mounted_walk_next(&walk));) {
                GPtrArray *names = g_hash_table_lookup(index, &e->ino);
                if (!names) {
                        names = g_ptr_array_new_with_free_func(g_free);
                        g_hash_table_insert(index, g_memdup2(&e->ino, sizeof(e->ino)), names);
                }
                g_ptr_array_add(names, g_strdup(e->path));
                if (e->is_directory)
                        (void)mounted_walk_enter(&walk, e->path);
        }
        return index;
}
