/* mounted_put.c: the writing half of mounted.h.
 *
 * The new version is built under a temporary name and exchanged with the old one. The old one is
 * then read again, so that a write between the first look and the exchange is kept too. */
#include "mounted.h"

#include "base/io.h"
#include "repo/inode_writer.h"

#include <fcntl.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

static errint_t checked(long result) {
        return result < 0 ? -errno : 0;
}

errint_t mounted_write_content(void *content, int fd) {
        uint64_t end = 0;
        errint_t r = 0;

        for (int64_t at = 0; r == 0 && (at = blob_next(content, end, true)) >= 0;) {
                const uint8_t *p = NULL;
                size_t n = blob_span(content, (uint64_t)at, &p);
                r = io_pwrite_all(fd, p, n, (uint64_t)at);
                end = (uint64_t)at + n;
        }
        if (r == 0 && end != blob_size(content))
                r = checked(ftruncate(fd, (off_t)blob_size(content)));
        return r;
}

static struct inode_id id_of(const struct discarded_item *x) {
        return (struct inode_id){.ino = x->attr.ino, .uid = x->attr.uid};
}

/* Only if the name still leads to the inode that was seen. */
static errint_t set_times(int parent, const char *name, const struct discarded_item *seen,
                          const struct attr *a) {
        const struct timespec times[2] = {{a->atime.sec, a->atime.nsec},
                                          {a->mtime.sec, a->mtime.nsec}};
        cleanup_fd int fd = inode_open(parent, name, O_PATH, id_of(seen));

        return fd < 0             ? fd
               : S_ISDIR(a->mode) ? 0
                                  : checked(utimensat(fd, "", times, AT_EMPTY_PATH));
}

/* Changes the directory `old` in place, or makes a new inode if that is NULL. */
static errint_t make(int parent, const char *name, const struct discarded_item *x,
                     const struct discarded_item *old) {
        char target[LIMIT_PATH + 1] = "";
        struct inode_id id = old ? id_of(old) : INODE_ANY;
        struct inode_spec spec = {.attr = x->attr,
                                  .xattrs = x->xattrs,
                                  .xattrs_len = x->xattrs_len,
                                  .target = target,
                                  .fill = mounted_write_content,
                                  .keep_only = "security.selinux", /* cannot be removed */
                                  .ctx = x->content};

        if (S_ISLNK(x->attr.mode))
                target[blob_read(x->content, 0, target, LIMIT_PATH)] = '\0';
        errint_t r = old ? 0 : inode_create(parent, name, &spec, &id);
        spec.attr.atime.nsec = spec.attr.mtime.nsec = UTIME_OMIT; /* a directory keeps its own */
        return r == 0 && S_ISDIR(x->attr.mode) ? inode_update(parent, name, id, &spec) : r;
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
        if (!conflict_item_same(&linked, c->item))
                return INODE_REPLACED;
        return set_times(parent, c->temporary, &linked, &c->item->attr);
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
                return removal ? 0 : set_times(parent, name, &old, &x->attr);

        bool in_place = !removal && S_ISDIR(old.attr.mode) && S_ISDIR(x->attr.mode);
        if (S_ISDIR(old.attr.mode) && !in_place && (r = check_empty(root, x->path)) < 0)
                return r;
        if (exists && !same && (r = c->keep(c->ctx, &old)) < 0)
                return r;
        if (removal)
                return remove_name(parent, name);
        if (in_place)
                return make(parent, name, x, &old);

        r = link ? make_link(root, parent, c) : make(parent, c->temporary, x, NULL);
        if (r == 0)
                r = exists ? exchange(parent, name, c, &old)
                           : checked(renameat2(parent, c->temporary, parent, name,
                                               RENAME_NOREPLACE));
        if (r < 0)
                (void)remove_name(parent, c->temporary); /* it may not exist */
        return r;
}
