/* present.c: see present.h. */
#include "present.h"

#include "core/limits.h"
#include "mounted/mounted.h"
#include "repo/inode_writer.h"
#include "rights.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <unistd.h>

struct present {
        int top;
        bool top_is_empty;  /* it was found so */
        GHashTable *paths;  /* path -> struct txn_node */
        GStringChunk *acls; /* owns their xattrs */
        GArray *above;      /* NULL until it is needed */
        char *open_path;    /* the directory that was opened last */
        int open_fd;
        GHashTable *acl_inodes; /* NULL: any inode may have an ACL */
        dev_t device;           /* of those */
        errint_t error;
        char *error_path;
        uint8_t buffer[LIMIT_XATTR_VALUE];
};

struct present *present_new(int top) {
        struct present *p = NEW(struct present);

        p->top = top;
        p->paths = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, g_free);
        p->acls = g_string_chunk_new(4 * KIB);
        p->open_fd = -1;
        return p;
}

void present_free(struct present *p) {
        g_hash_table_unref(p->paths);
        g_string_chunk_free(p->acls);
        g_clear_pointer(&p->above, g_array_unref);
        g_free(p->open_path);
        cleanup_fdp_(&p->open_fd);
        g_clear_pointer(&p->acl_inodes, g_hash_table_unref);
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

static int walk_to(const struct present *p, const char *path) {
        g_auto(GStrv) names = g_strsplit(path + 1, "/", -1);
        int fd = inode_open(p->top, ".", O_PATH, INODE_ANY);

        for (char **name = names; *name && fd >= 0; name++) {
                cleanup_fd int parent = fd;
                fd = inode_open(parent, *name, O_PATH | O_DIRECTORY, INODE_ANY);
        }
        return fd;
}

/* Returns a descriptor that is valid until the next call, or -errno. */
static int open_directory(struct present *p, const char *path) {
        if (g_strcmp0(path, p->open_path) == 0)
                return p->open_fd;
        int fd = mounted_jump(p->top, path, strlen(path));
        if (fd == -EAGAIN)
                fd = walk_to(p, path);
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
                         struct enc *xattrs) {
        const ssize_t n = get_xattr(p, dir, name, kind);

        if (n == -ENODATA || n == -EOPNOTSUPP)
                return 0;
        if (n <= 0)
                return (errint_t)n;
        enc_text(xattrs, kind);
        enc_bytes(xattrs, p->buffer, (size_t)n);
        return xattrs->err;
}

void present_learn_acls(struct present *p, GHashTable *inodes) {
        struct stat st = {};

        (void)fstat(p->top, &st); /* or no device matches */
        p->device = st.st_dev;
        p->acl_inodes = inodes;
}

static bool may_have_acl(const struct present *p, const struct stat *st) {
        return !p->acl_inodes || st->st_dev != p->device ||
               g_hash_table_contains(p->acl_inodes, &(uint64_t){st->st_ino});
}

static errint_t read_inode(struct present *p, int dir, const char *name, struct txn_node *ret) {
        CLEANUP(enc_done) struct enc xattrs = {};
        struct stat st;

        if (dir < 0)
                return dir;
        if (fstatat(dir, name, &st, AT_SYMLINK_NOFOLLOW) < 0)
                return -errno;
        *ret = (struct txn_node){.mode = st.st_mode, .uid = st.st_uid, .gid = st.st_gid};
        if (S_ISLNK(st.st_mode))
                return 0;
        enc_init(&xattrs, SSIZE_MAX);
        const bool asks = may_have_acl(p, &st);
        errint_t r = asks ? read_acl(p, dir, name, ACL_ACCESS, &xattrs) : 0;
        if (asks && r == 0 && S_ISDIR(st.st_mode))
                r = read_acl(p, dir, name, ACL_DEFAULT, &xattrs);
        ret->xattrs = xattrs.data;
        ret->xattrs_len = xattrs.len;
        *ret = rights_copy(p->acls, ret);
        ret->mtime = (struct timestamp){st.st_mtim.tv_sec, (uint32_t)st.st_mtim.tv_nsec};
        return r;
}

/* Nothing needs to be read below a path that is known to have no entries. */
static bool is_known_absent(const struct present *p, const char *parent) {
        const struct txn_node *above = g_hash_table_lookup(p->paths, parent);

        return p->top_is_empty || (above && !S_ISDIR(above->mode));
}

const struct txn_node *present_rights(struct present *p, const char *path) {
        static const struct txn_node absent = {};
        struct txn_node *node = g_hash_table_lookup(p->paths, path);

        if (node)
                return node;
        g_autofree char *parent = g_path_get_dirname(path);
        const char *name = ".";
        if (path[1] && is_known_absent(p, parent))
                return &absent;
        if (path[1])
                name = strrchr(path, '/') + 1;
        node = g_new0(struct txn_node, 1);
        note_error(p, path, read_inode(p, open_directory(p, parent), name, node));
        g_hash_table_insert(p->paths, g_strdup(path), node);
        return node;
}

void present_learn(struct present *p, const char *path, const struct txn_node *node) {
        if (g_hash_table_contains(p->paths, path))
                return;
        const struct txn_node rights = rights_copy(p->acls, node);
        g_hash_table_insert(p->paths, g_strdup(path), g_memdup2(&rights, sizeof(rights)));
}

char *present_target(struct present *p, const char *path) {
        g_autofree char *parent = g_path_get_dirname(path);
        char *target = (char *)p->buffer;
        const ssize_t n =
                readlinkat(open_directory(p, parent), strrchr(path, '/') + 1, target, LIMIT_PATH);

        return g_strndup(target, (size_t)MAX_OF(n, 0));
}

bool present_is_empty(struct present *p, const char *directory) {
        if (!directory[1] && p->top_is_empty)
                return true;
        const int fd = open_directory(p, directory);
        const bool is_empty =
                fd >= 0 && faccessat(fd, ".", R_OK, AT_EACCESS) == 0 && !inode_has_entries(fd);
        if (!directory[1])
                p->top_is_empty = is_empty;
        return is_empty;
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
                struct txn_node node = {};
                if ((same_device && up.st_ino == here.st_ino) || (!same_device && in_tree) ||
                    read_inode(p, fd, "..", &node) < 0)
                        break;
                const struct acl_file rights = rights_of(&node);
                g_array_prepend_val(p->above, rights);
                cleanup_fd int below = fd;
                fd = inode_open(below, "..", O_PATH, INODE_ANY);
        }
        return p->above;
}
