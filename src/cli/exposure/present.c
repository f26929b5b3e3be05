/* present.c: see present.h. */
#include "present.h"

#include "core/limits.h"
#include "repo/inode_writer.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <unistd.h>

struct present_rights {
        struct acl_file rights;
        const uint8_t *default_acl;
        size_t default_len;
};

struct present {
        int top;
        GHashTable *paths; /* path -> struct present_rights */
        GPtrArray *acls;   /* owns their bytes */
        GArray *above;     /* NULL until it is needed */
        char *open_path;   /* the directory that was opened last */
        int open_fd;
        errint_t error;
        char *error_path;
        uint8_t buffer[LIMIT_XATTR_VALUE];
};

struct present *present_new(int top) {
        struct present *p = NEW(struct present);

        p->top = top;
        p->paths = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, g_free);
        p->acls = g_ptr_array_new_with_free_func(g_free);
        p->open_fd = -1;
        return p;
}

void present_free(struct present *p) {
        g_hash_table_unref(p->paths);
        g_ptr_array_unref(p->acls);
        g_clear_pointer(&p->above, g_array_unref);
        g_free(p->open_path);
        cleanup_fdp_(&p->open_fd);
        g_free(p->error_path);
        free(p);
}

errint_t present_error(const struct present *p, const char **ret_path) {
        *ret_path = p->error_path;
        return p->error;
}

/* What the caller cannot reach, it cannot change either. */
static void note_error(struct present *p, const char *path, errint_t r) {
        if (r == 0 || p->error < 0 || r == -ENOENT || r == -ENOTDIR || r == -EACCES ||
            r == -ENAMETOOLONG)
                return;
        p->error = r;
        p->error_path = g_strdup(path);
}

/* Returns a descriptor that is valid until the next call, or -errno. */
static int open_directory(struct present *p, const char *path) {
        if (g_strcmp0(path, p->open_path) == 0)
                return p->open_fd;
        g_auto(GStrv) names = g_strsplit(path + 1, "/", -1);
        int fd = inode_open(p->top, ".", O_PATH, INODE_ANY);
        for (char **name = names; *name && fd >= 0; name++) {
                cleanup_fd int parent = fd;
                fd = inode_open(parent, *name, O_PATH | O_DIRECTORY, INODE_ANY);
        }
        cleanup_fdp_(&p->open_fd);
        g_free(p->open_path);
        p->open_path = g_strdup(path);
        p->open_fd = fd;
        return fd;
}

/* Into p->buffer. Returns its length, or -errno. */
static ssize_t get_xattr(struct present *p, int dir, const char *name, const char *kind) {
        g_autofree char *path = g_strconcat(fd_path(dir, (char[32]){0}), "/", name, NULL);
        ssize_t n = lgetxattr(path, kind, p->buffer, sizeof(p->buffer));
        struct stat st;

        if (n >= 0 || errno != ENOENT)
                return n < 0 ? -errno : n;
        /* Without /proc it has to be opened, which a device or a FIFO might act on. */
        if (fstatat(dir, name, &st, AT_SYMLINK_NOFOLLOW) < 0 ||
            (!S_ISREG(st.st_mode) && !S_ISDIR(st.st_mode)))
                return -ENODATA;
        cleanup_fd int fd = inode_open(dir, name, O_RDONLY | O_NONBLOCK, INODE_ANY);
        if (fd < 0)
                return fd;
        n = fgetxattr(fd, kind, p->buffer, sizeof(p->buffer));
        return n < 0 ? -errno : n;
}

static errint_t read_acl(struct present *p, int dir, const char *name, const char *kind,
                         const uint8_t **ret, size_t *ret_len) {
        const ssize_t n = get_xattr(p, dir, name, kind);

        if (n == -ENODATA || n == -EOPNOTSUPP)
                return 0;
        if (n <= 0)
                return (errint_t)n;
        g_ptr_array_add(p->acls, g_memdup2(p->buffer, (size_t)n));
        *ret = p->acls->pdata[p->acls->len - 1];
        *ret_len = (size_t)n;
        return 0;
}

static errint_t read_inode(struct present *p, int dir, const char *name, struct present_rights *k) {
        struct stat st;

        if (dir < 0)
                return dir;
        if (fstatat(dir, name, &st, AT_SYMLINK_NOFOLLOW) < 0)
                return -errno;
        k->rights = (struct acl_file){.mode = st.st_mode, .uid = st.st_uid, .gid = st.st_gid};
        if (S_ISLNK(st.st_mode))
                return 0;
        const errint_t r = read_acl(p, dir, name, ACL_ACCESS, &k->rights.acl, &k->rights.len);
        if (r < 0 || !S_ISDIR(st.st_mode))
                return r;
        return read_acl(p, dir, name, ACL_DEFAULT, &k->default_acl, &k->default_len);
}

static const struct present_rights *look_up(struct present *p, const char *path) {
        struct present_rights *k = g_hash_table_lookup(p->paths, path);

        if (k)
                return k;
        g_autofree char *parent = g_path_get_dirname(path);
        const char *name = ".";
        if (path[1])
                name = strrchr(path, '/') + 1;
        k = g_new0(struct present_rights, 1);
        note_error(p, path, read_inode(p, open_directory(p, parent), name, k));
        g_hash_table_insert(p->paths, g_strdup(path), k);
        return k;
}

void present_learn(struct present *p, const char *path, struct acl_file rights) {
        const struct present_rights k = {.rights = rights};

        PRE(!S_ISDIR(rights.mode));
        g_hash_table_replace(p->paths, g_strdup(path), g_memdup2(&k, sizeof(k)));
}

struct acl_file present_rights(struct present *p, const char *path) {
        return look_up(p, path)->rights;
}

const uint8_t *present_default_acl(struct present *p, const char *path, size_t *ret_len) {
        g_autofree char *at = g_strdup(path);
        const struct present_rights *k = NULL;

        do {
                char *parent = g_path_get_dirname(at);
                g_free(at);
                at = parent;
                k = look_up(p, at);
        } while (!S_ISDIR(k->rights.mode) && at[1]);
        *ret_len = k->default_len;
        return k->default_acl;
}

bool present_is_empty(struct present *p, const char *directory) {
        const int fd = open_directory(p, directory);

        return fd >= 0 && faccessat(fd, ".", R_OK, AT_EACCESS) == 0 && !inode_has_entries(fd);
}

/* A parent that is left out can only lead to a needless question, so errors end the list. */
const GArray *present_above(struct present *p) {
        struct stat here, up;

        if (p->above)
                return p->above;
        p->above = g_array_new(FALSE, FALSE, sizeof(struct acl_file));
        const bool in_tree =
                getxattr(fd_path(p->top, (char[32]){0}), "coterie.version", NULL, 0) >= 0;
        cleanup_fd int fd = inode_open(p->top, ".", O_PATH, INODE_ANY);
        while (fstat(fd, &here) == 0 && fstatat(fd, "..", &up, 0) == 0) {
                const bool same_device = up.st_dev == here.st_dev;
                struct present_rights k = {0};
                if ((same_device && up.st_ino == here.st_ino) || (!same_device && in_tree) ||
                    read_inode(p, fd, "..", &k) < 0)
                        break;
                g_array_prepend_val(p->above, k.rights);
                cleanup_fd int below = fd;
                fd = inode_open(below, "..", O_PATH, INODE_ANY);
        }
        return p->above;
}
