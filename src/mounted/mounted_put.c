/* mounted_put.c: the writing half of mounted.h.
 *
 * The new version is built under a temporary name and exchanged with the old one. The old one is
 * then read again, so that a write between the first look and the exchange is kept too. */
#include "mounted/mounted.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

static errint_t checked(long result) {
        return result < 0 ? -errno : 0;
}

static struct inode_id id_of(const struct mounted_state *x) {
        return (struct inode_id){.ino = x->ino, .uid = x->node.uid};
}

/* Only if the name still leads to the inode that was seen. */
static errint_t set_times(int parent, const char *name, const struct mounted_state *seen,
                          const struct txn_node *a) {
        const struct timespec times[2] = {{a->atime.sec, a->atime.nsec},
                                          {a->mtime.sec, a->mtime.nsec}};
        cleanup_fd int fd = inode_open(parent, name, O_PATH, id_of(seen));

        return fd < 0             ? fd
               : S_ISDIR(a->mode) ? 0
                                  : checked(utimensat(fd, "", times, AT_EMPTY_PATH));
}

struct attr mounted_attr(const struct txn_node *node) {
        return (struct attr){.mode = node->mode,
                             .uid = node->uid,
                             .gid = node->gid,
                             .rdev = node->rdev,
                             .size = blob_size(node->content),
                             .atime = node->atime,
                             .mtime = node->mtime};
}

struct inode_spec mounted_spec(const struct txn_node *node, char target[LIMIT_PATH + 1]) {
        target[S_ISLNK(node->mode) ? blob_read(node->content, 0, target, LIMIT_PATH) : 0] = '\0';
        return (struct inode_spec){.attr = mounted_attr(node),
                                   .xattrs = node->xattrs,
                                   .xattrs_len = node->xattrs_len,
                                   .target = target,
                                   .fill = inode_fill_from_blob,
                                   .ctx = node->content};
}

/* Changes the directory `old` in place, or makes a new inode if that is NULL. */
static errint_t make(int parent, const char *name, const struct txn_node *x,
                     const struct mounted_state *old) {
        char target[LIMIT_PATH + 1];
        struct inode_id id = old ? id_of(old) : INODE_ANY;
        struct inode_spec spec = mounted_spec(x, target);

        spec.keep_only = "security.selinux"; /* cannot be removed */
        errint_t r = old ? 0 : inode_create(parent, name, &spec, &id);
        spec.attr.atime.nsec = spec.attr.mtime.nsec = UTIME_OMIT; /* a directory keeps its own */
        return r == 0 && S_ISDIR(x->mode) ? inode_update(parent, name, id, &spec) : r;
}

static errint_t make_link(int root, int parent, const struct mounted_change *c) {
        CLEANUP(mounted_state_done) struct mounted_state linked = {0};
        cleanup_fd int other = -1;
        const char *name = "";
        errint_t r;

        if ((r = mounted_parent(root, c->link_to, &other, &name)) < 0 ||
            (r = checked(linkat(other, name, parent, c->temporary, 0))) < 0 ||
            (r = mounted_read_at(parent, c->temporary, &linked)) < 0)
                return r;
        if (!mounted_same(&linked.node, &c->node))
                return INODE_REPLACED;
        return set_times(parent, c->temporary, &linked, &c->node);
}

/* The inode to link to, or 0 for a new one. */
static uint64_t link_target(int root, const struct mounted_change *c) {
        CLEANUP(mounted_state_done) struct mounted_state other = {0};

        if (!c->link_to || S_ISDIR(c->node.mode) || mounted_read(root, c->link_to, &other) < 0)
                return 0;
        return mounted_same(&other.node, &c->node) ? other.ino : 0;
}

struct exchange {
        const struct mounted_change *change;
        const struct txn_node *kept;
};

static errint_t keep_if_changed(void *exchange, int parent, const char *name) {
        const struct exchange *x = exchange;
        CLEANUP(mounted_state_done) struct mounted_state old = {0};
        errint_t r = mounted_read_at(parent, name, &old);

        if (r < 0 || mounted_same(&old.node, x->kept))
                return r;
        return x->change->keep(x->change->ctx, x->change->path, &old);
}

static errint_t check_empty(int root, const char *path) {
        g_autoptr(GPtrArray) entries = NULL;
        errint_t r = mounted_list(root, path, &entries);

        return r == 0 && entries->len > 0 ? -ENOTEMPTY : r;
}

errint_t mounted_put(int root, const struct mounted_change *c) {
        CLEANUP(mounted_state_done) struct mounted_state old = {0};
        const struct txn_node *x = &c->node;
        bool removal = x->mode == 0;
        cleanup_fd int parent = -1;
        const char *name = "";
        errint_t r = mounted_parent(root, c->path, &parent, &name);

        if (removal && (r == -ENOENT || r == -ENOTDIR))
                return 0;
        if (r < 0 || (r = mounted_read_at(parent, name, &old)) < 0)
                return r;
        (void)inode_remove(parent, c->temporary); /* exists only after a run that was killed */
        uint64_t link = link_target(root, c);
        bool same = mounted_same(&old.node, x), exists = old.node.mode != 0;
        bool separate = c->unshared && old.nlink > 1;
        if (same && !separate && (link == 0 || link == old.ino))
                return removal ? 0 : set_times(parent, name, &old, x);

        bool in_place = !removal && S_ISDIR(old.node.mode) && S_ISDIR(x->mode);
        if (S_ISDIR(old.node.mode) && !in_place && (r = check_empty(root, c->path)) < 0)
                return r;
        if (exists && !same && (r = c->keep(c->ctx, c->path, &old)) < 0)
                return r;
        if (removal)
                return inode_remove(parent, name);
        if (in_place)
                return make(parent, name, x, &old);

        r = link ? make_link(root, parent, c) : make(parent, c->temporary, x, NULL);
        if (r < 0) {
                (void)inode_remove(parent, c->temporary); /* it may not exist */
                return r;
        }
        const struct inode_replacement how = {.exclusive = !exists,
                                              .displaced = exists ? keep_if_changed : NULL,
                                              .ctx = &(struct exchange){c, &old.node}};
        return inode_install(parent, c->temporary, name, how);
}
