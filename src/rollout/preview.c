/* preview.c: see preview.h.
 *
 * A tmpfs covers the mount point. It gets the directories on the way to each changed path, with
 * copies of their files. Every other directory is a bind mount from the tree. */
#include "rollout/preview.h"

#include "base/io.h"
#include "mounted/mounted.h"

#include <sched.h>
#include <string.h>
#include <sys/mount.h>
#include <unistd.h>

#define COPY_MAX (64 * 1024) /* bytes of an unchanged local file */

struct preview {
        int tree, copy;
        bool local, shares;
        GTree *paths;       /* that the copy may have -> their entry, or NULL */
        GHashTable *opened; /* the changed paths and their ancestors */
};

static errint_t write_proc(const char *path, const char *text) {
        cleanup_fd int fd = open(path, O_WRONLY | O_CLOEXEC);

        return fd < 0 ? -errno : io_write_all(fd, text, strlen(text));
}

/* A daemon's own user needs a user namespace for it. */
static errint_t unshare_mounts(void) {
        g_autofree char *uid = g_strdup_printf("%u %u 1", geteuid(), geteuid());
        g_autofree char *gid = g_strdup_printf("%u %u 1", getegid(), getegid());
        errint_t r = 0;

        if (unshare(CLONE_NEWNS | (geteuid() == 0 ? 0 : CLONE_NEWUSER)) < 0)
                return -errno;
        if (uid[0] != '0')
                r = write_proc("/proc/self/uid_map", uid)
                            ?: write_proc("/proc/self/setgroups", "deny")
                                       ?: write_proc("/proc/self/gid_map", gid);
        return r == 0 && mount(NULL, "/", NULL, MS_REC | MS_SLAVE, NULL) < 0 ? -errno : r;
}

static errint_t open_directory(struct preview *p, const char *path) {
        CLEANUP(mounted_walk_done)
        struct mounted_walk walk = {.root = p->tree, .foreign = p->local};
        errint_t r = S_ISDIR(mounted_type(p->tree, path)) ? mounted_walk_enter(&walk, path) : 0;

        for (const struct mounted_entry *e; (e = mounted_walk_next(&walk));) {
                if (!g_tree_lookup_node(p->paths, e->path))
                        g_tree_insert(p->paths, g_strdup(e->path), NULL);
        }
        return r;
}

static errint_t add_entry(struct preview *p, const struct txn_entry *e) {
        errint_t r = 0;

        g_tree_insert(p->paths, g_strdup(e->path), (void *)(uintptr_t)e);
        for (char *path = g_strdup(e->path); r == 0; path = g_path_get_dirname(path)) {
                if (g_hash_table_contains(p->opened, path)) {
                        g_free(path);
                        break;
                }
                g_hash_table_add(p->opened, path);
                r = open_directory(p, path);
                if (r < 0)
                        break;
        }
        return r;
}

static struct txn_node node_after(struct txn_node old, const struct txn_entry *e) {
        if (!e || e->action == TXN_CHECK)
                return old;
        struct txn_node node = e->action == TXN_PUT ? e->node : (struct txn_node){0};
        if ((old.mode & S_IFMT) != (node.mode & S_IFMT))
                return node;
        node.mode = e->set & TXN_SET_MODE ? node.mode : old.mode;
        node.uid = e->set & TXN_SET_UID ? node.uid : old.uid;
        node.gid = e->set & TXN_SET_GID ? node.gid : old.gid;
        node.content = e->set & TXN_SET_CONTENT ? node.content : old.content;
        if (!(e->set & TXN_SET_XATTRS)) {
                node.xattrs = old.xattrs;
                node.xattrs_len = old.xattrs_len;
        }
        return node;
}

/* tmpfs lacks some xattrs, and a user namespace lacks other owners. */
static errint_t go_on(void *ctx, enum inode_step step, const char *xattr, errint_t error) {
        (void)ctx;
        (void)xattr;
        return step == INODE_XATTR || (step == INODE_OWNER && geteuid() != 0) ? 0 : error;
}

static errint_t create(int parent, const char *name, const struct txn_node *node) {
        char target[LIMIT_PATH + 1] = "";
        struct inode_id id = INODE_ANY;
        struct inode_spec spec = mounted_spec(node, target);

        spec.attr.atime = spec.attr.mtime =
                node->mtime.sec ? node->mtime : (struct timestamp){.nsec = UTIME_OMIT};
        spec.refused = go_on;
        errint_t r = strcmp(name, ".") == 0 ? 0 : inode_create(parent, name, &spec, &id);
        return r == 0 && S_ISDIR(node->mode) ? inode_update(parent, name, id, &spec) : r;
}

static errint_t bind(int from, int to, const char *name) {
        cleanup_fd int source = openat(from, name, O_PATH | O_NOFOLLOW | O_CLOEXEC);
        char source_path[32], target_path[32];
        struct stat st;

        if (source < 0 || fstat(source, &st) < 0 ||
            (S_ISDIR(st.st_mode) ? mkdirat(to, name, 0700) : mknodat(to, name, S_IFREG, 0)) < 0)
                return -errno;
        cleanup_fd int target = openat(to, name, O_PATH | O_NOFOLLOW | O_CLOEXEC);
        return target < 0 || mount(fd_path(source, source_path), fd_path(target, target_path), NULL,
                                   MS_BIND | MS_REC, NULL) < 0
                       ? -errno
                       : 0;
}

/* A copy would take memory. Binding every file would take too many mounts. */
static bool is_large(int root, const char *path) {
        struct stat st;

        return fstatat(root, path + 1, &st, AT_SYMLINK_NOFOLLOW) == 0 && st.st_size > COPY_MAX;
}

static errint_t show(const struct preview *p, const char *path, const struct txn_entry *e) {
        CLEANUP(mounted_state_done) struct mounted_state old = {0};
        cleanup_fd int parent = -1, tree_parent = -1;
        const char *name = "";
        const uint32_t type = p->local && !e ? mounted_type(p->tree, path) : 0;
        const bool shared = type && !S_ISDIR(type) && !S_ISLNK(type) &&
                            (p->shares || !S_ISREG(type) || is_large(p->tree, path));
        errint_t r = shared ? 0 : mounted_read(p->tree, path, &old);
        if (r == -EXDEV && p->local && e) /* bound by the preview of another target */
                r = 0;
        const struct txn_node node = node_after(old.node, e);
        const bool binds = shared || r == -EXDEV || (type && r < 0) ||
                           (S_ISDIR(node.mode) && !g_hash_table_contains(p->opened, path));

        if (!binds && (r < 0 || !node.mode))
                return r;
        r = mounted_parent(p->copy, path, &parent, &name);
        if (r == -ENOENT || r == -ENOTDIR)
                return 0; /* the transaction will be refused, with a better message */
        if (r < 0 || !binds)
                return r ?: create(parent, name, &node);
        r = mounted_parent(p->tree, path, &tree_parent, &name);
        r = r ?: bind(tree_parent, parent, name);
        return r == -ENOENT ? 0 : r; /* it was removed meanwhile */
}

static errint_t cover(const char *mountpoint, int *ret_tree, int *ret_copy) {
        errint_t r = unshare_mounts();

        if (r < 0)
                return r;
        return (*ret_tree = open(mountpoint, O_PATH | O_CLOEXEC)) < 0 ||
                               mount("preview", mountpoint, "tmpfs", MS_NOSUID | MS_NODEV, NULL) <
                                       0 ||
                               (*ret_copy = open(mountpoint, O_PATH | O_CLOEXEC)) < 0
                       ? -errno
                       : 0;
}

static char *enter(const char *mountpoint, bool local, bool shares, const struct txn_entry *entries,
                   size_t n) {
        g_autoptr(GTree) paths = g_tree_new_full(path_compare, NULL, g_free, NULL);
        g_autoptr(GHashTable) opened = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);
        cleanup_fd int tree = -1, copy = -1;
        errint_t r = cover(mountpoint, &tree, &copy);
        struct preview p = {.tree = tree,
                            .copy = copy,
                            .local = local,
                            .shares = shares,
                            .paths = paths,
                            .opened = opened};
        const char *path = "/";

        if (r < 0)
                return g_strdup_printf("cannot make a private mount namespace: %s", strerror(-r));
        g_tree_insert(paths, g_strdup("/"), NULL);
        for (size_t i = 0; r == 0 && i < n; i++)
                r = add_entry(&p, &entries[i]);
        for (GTreeNode *at = g_tree_node_first(paths); r == 0 && at; at = g_tree_node_next(at))
                r = show(&p, path = g_tree_node_key(at), g_tree_node_value(at));
        if (r == 0 && !local)
                r = bind(tree, copy, ".coterie");
        return r == 0 ? NULL
                      : g_strdup_printf("cannot show the proposed state of %s: %s", path,
                                        inode_strerror(r));
}

char *preview_enter(const char *mountpoint, const struct txn_entry *entries, size_t n) {
        return enter(mountpoint, false, false, entries, n);
}

char *preview_enter_local(const char *directory, bool shares, const struct txn_entry *entries,
                          size_t n) {
        return enter(directory, true, shares, entries, n);
}
