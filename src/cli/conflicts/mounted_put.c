/* mounted_put.c: the writing half of mounted.h.
 *
 * The new version is built under a temporary name and exchanged with the old one. The old one is
 * then read again, so that a write between the first look and the exchange is kept too. */
#include "mounted.h"

#include "cli.h"
#include "core/rule.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <unistd.h>

static errint_t checked(long result) {
        return result < 0 ? -errno : 0;
}

errint_t write_blob(int fd, const struct blob *content) {
        errint_t r = 0;

        for (int64_t at = 0; r == 0 && (at = blob_next(content, (uint64_t)at, true)) >= 0;) {
                const uint8_t *p;
                size_t n = blob_span(content, (uint64_t)at, &p);
                r = lseek(fd, at, SEEK_SET) < 0 ? -errno : cli_write_all(fd, p, n);
                at += (int64_t)n;
        }
        if (r == 0 && lseek(fd, 0, SEEK_CUR) != (off_t)blob_size(content))
                r = checked(ftruncate(fd, (off_t)blob_size(content)));
        return r;
}

/* Also removes those that the item lacks, such as an inherited ACL. */
static errint_t set_xattrs(int fd, const struct discarded_item *x) {
        g_autoptr(GPtrArray) unwanted = NULL;
        errint_t r = mounted_xattr_names(fd, &unwanted);
        char path[32];
        struct dec d;
        unsigned at;

        for (dec_init(&d, x->xattrs, x->xattrs_len); r == 0 && dec_left(&d) > 0;) {
                size_t name_len = 0, len = 0;
                const uint8_t *key = dec_bytes(&d, LIMIT_XATTR_NAME, &name_len);
                const uint8_t *value = dec_bytes(&d, LIMIT_XATTR_VALUE, &len);
                if (d.err)
                        return d.err;
                g_autofree char *name = g_strndup((const char *)key, name_len);
                if (xattr_is_reserved(name, name_len))
                        continue;
                r = checked(setxattr(fd_path(fd, path), name, value, len, 0));
                if (g_ptr_array_find_with_equal_func(unwanted, name, g_str_equal, &at))
                        g_ptr_array_remove_index_fast(unwanted, at);
        }
        for (size_t i = 0; r == 0 && i < unwanted->len; i++)
                if (strcmp(unwanted->pdata[i], "security.selinux") != 0) /* cannot be removed */
                        r = checked(removexattr(fd_path(fd, path), unwanted->pdata[i]));
        return r;
}

static errint_t set_times(int parent, const char *name, const struct attr *a) {
        const struct timespec times[2] = {{a->atime.sec, a->atime.nsec},
                                          {a->mtime.sec, a->mtime.nsec}};

        return S_ISDIR(a->mode) ? 0 : checked(utimensat(parent, name, times, AT_SYMLINK_NOFOLLOW));
}

/* The owner comes first, because chown clears setuid bits and capabilities. */
static errint_t set_attributes(int fd, const struct discarded_item *x) {
        errint_t r = checked(fchownat(fd, "", x->attr.uid, x->attr.gid, AT_EMPTY_PATH));
        char path[32];

        if (r == 0)
                r = set_xattrs(fd, x);
        if (r == 0 && !S_ISLNK(x->attr.mode))
                r = checked(chmod(fd_path(fd, path), x->attr.mode & 07777));
        return r;
}

/* -EAGAIN if a user of the directory has put something else under the name. */
static errint_t set_attributes_at(int parent, const char *name, uid_t owner,
                                  const struct discarded_item *x) {
        cleanup_fd int fd = openat(parent, name, O_PATH | O_NOFOLLOW | O_CLOEXEC);
        struct stat st;

        if (fd < 0 || fstat(fd, &st) < 0)
                return -errno;
        if (st.st_uid != owner || (st.st_mode & S_IFMT) != (x->attr.mode & S_IFMT))
                return -EAGAIN;
        return set_attributes(fd, x);
}

static errint_t make_file(int parent, const char *name, const struct discarded_item *x) {
        cleanup_fd int fd = openat(parent, name, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
        errint_t r = fd < 0 ? -errno : write_blob(fd, x->content);

        if (r == 0)
                r = set_attributes(fd, x);
        return r < 0 ? r : checked(close(steal_fd(&fd))); /* reports failed writes */
}

static errint_t make(int parent, const char *name, const struct discarded_item *x) {
        char target[LIMIT_PATH + 1];
        errint_t r;

        switch (x->attr.mode & S_IFMT) {
        case S_IFREG:
                return make_file(parent, name, x);
        case S_IFDIR:
                r = checked(mkdirat(parent, name, 0700));
                break;
        case S_IFLNK:
                target[blob_read(x->content, 0, target, LIMIT_PATH)] = '\0';
                r = checked(symlinkat(target, parent, name));
                break;
        default:
                r = checked(mknodat(parent, name, (x->attr.mode & S_IFMT) | 0600, x->attr.rdev));
        }
        return r < 0 ? r : set_attributes_at(parent, name, geteuid(), x);
}

static errint_t make_link(int root, int parent, const struct mounted_change *c) {
        CLEANUP(conflict_item_done) struct discarded_item linked = {0};
        cleanup_fd int other = -1;
        const char *name = "";
        errint_t r;

        if ((r = mounted_parent(root, c->link_to, &other, &name)) < 0 ||
            (r = checked(linkat(other, name, parent, c->temporary, 0))) < 0 ||
            (r = mounted_read_at(parent, c->temporary, c->link_to, &linked)) < 0)
                return r;
        return conflict_item_same(&linked, c->item) ? 0 : -EAGAIN;
}

/* The inode to link to, or 0 for a new one. */
static uint64_t link_target(int root, const struct mounted_change *c) {
        CLEANUP(conflict_item_done) struct discarded_item other = {0};

        if (!c->link_to || S_ISDIR(c->item->attr.mode) ||
            mounted_read(root, c->link_to, &other) < 0)
                return 0;
        return conflict_item_same(&other, c->item) ? other.attr.ino : 0;
}

static errint_t remove_name(int parent, const char *name) {
        errint_t r = checked(unlinkat(parent, name, 0));

        return r == -EISDIR ? checked(unlinkat(parent, name, AT_REMOVEDIR)) : r;
}

static errint_t exchange(int parent, const char *name, const struct mounted_change *c,
                         const struct discarded_item *kept) {
        CLEANUP(conflict_item_done) struct discarded_item old = {0};
        errint_t r = checked(renameat2(parent, c->temporary, parent, name, RENAME_EXCHANGE));

        if (r < 0)
                return r;
        r = mounted_read_at(parent, c->temporary, c->item->path, &old);
        if (r == 0 && !conflict_item_same(&old, kept))
                r = c->keep(c->ctx, &old);
        if (r == 0)
                r = remove_name(parent, c->temporary);
        if (r < 0) /* if this fails too, the tree is not writable and both names stay */
                (void)renameat2(parent, c->temporary, parent, name, RENAME_EXCHANGE);
        return r;
}

static errint_t check_empty(int root, const char *path) {
        g_autoptr(GPtrArray) entries = NULL;
        errint_t r = mounted_list(root, path, &entries);

        return r == 0 && entries->len > 0 ? -ENOTEMPTY : r;
}

errint_t mounted_put(int root, const struct mounted_change *c) {
        CLEANUP(conflict_item_done) struct discarded_item old = {0};
        const struct discarded_item *x = c->item;
        bool removal = x->kind == DISCARDED_REMOVAL;
        cleanup_fd int parent = -1;
        const char *name = "";
        errint_t r = mounted_parent(root, x->path, &parent, &name);

        if (removal && (r == -ENOENT || r == -ENOTDIR))
                return 0;
        if (r < 0 || (r = mounted_read_at(parent, name, x->path, &old)) < 0)
                return r;
        (void)remove_name(parent, c->temporary); /* exists only after a run that was killed */
        uint64_t link = link_target(root, c);
        bool same = conflict_item_same(&old, x), exists = old.kind == DISCARDED_ENTRY;
        bool separate =
                !removal && x->attr.nlink == 1 && old.attr.nlink > 1 && x->operation == OP_LINK;
        if (same && !separate && (link == 0 || link == old.attr.ino))
                return removal ? 0 : set_times(parent, name, &x->attr);

        bool in_place = !removal && S_ISDIR(old.attr.mode) && S_ISDIR(x->attr.mode);
        if (S_ISDIR(old.attr.mode) && !in_place && (r = check_empty(root, x->path)) < 0)
                return r;
        if (exists && !same && (r = c->keep(c->ctx, &old)) < 0)
                return r;
        if (removal)
                return remove_name(parent, name);
        if (in_place)
                return set_attributes_at(parent, name, old.attr.uid, x);

        r = link ? make_link(root, parent, c) : make(parent, c->temporary, x);
        if (r == 0)
                r = set_times(parent, c->temporary, &x->attr);
        if (r == 0)
                r = exists ? exchange(parent, name, c, &old)
                           : checked(renameat2(parent, c->temporary, parent, name,
                                               RENAME_NOREPLACE));
        if (r < 0)
                (void)remove_name(parent, c->temporary); /* it may not exist */
        return r;
}
