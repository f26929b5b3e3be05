/* inode_writer.c: see repo/inode_writer.h. */
#include "repo/inode_writer.h"

#include "base/acl.h"
#include "base/io.h"
#include "core/blob.h"
#include "core/rule.h"

#include <dirent.h>
#include <fcntl.h>
#include <glib.h>
#include <linux/limits.h>
#include <linux/magic.h>
#include <stdio.h>
#include <sys/stat.h>
#include <sys/vfs.h>
#include <sys/xattr.h>
#include <unistd.h>

/* The result of fCALL(fd, ...), or of CALL on the path of an O_PATH descriptor, as 0 or -errno.
 * Trying the descriptor first lets files and directories be written without /proc. */
#define ON_FD(call, fd, ...)                                                                       \
        (f##call(fd, __VA_ARGS__) >= 0 ||                                                          \
                         (errno == EBADF && call(fd_path(fd, (char[32]){0}), __VA_ARGS__) >= 0)    \
                 ? 0                                                                               \
                 : -errno)

const char *fd_path(int fd, char buf[32]) {
        (void)snprintf(buf, 32, "/proc/self/fd/%d", fd);
        return buf;
}

const char *inode_step_text(enum inode_step step) {
        static const char *const texts[] = {"set the owner", "set the extended attributes",
                                            "set the mode", "set the times"};
        return texts[step];
}

const char *inode_strerror(errint_t error) {
        return error == INODE_REPLACED ? "another process replaced it or changed its owner"
                                       : strerror(-error);
}

bool inode_is_unfinished(mode_t mode) {
        if (S_ISREG(mode))
                return (mode & (S_ISVTX | S_IRWXG | S_IRWXO)) == S_ISVTX;
        return (mode & ~(mode_t)S_ISGID) == (S_IFDIR | INODE_UNFINISHED);
}

bool inode_is_temporary(const char *name) {
        return name[0] == '.' &&
               g_regex_match_simple("^[.](load|restoring)-[0-9a-f]{16}$", name, G_REGEX_RAW, 0);
}

/* --- identity */

/* FAT and most FUSE filesystems number an inode anew after the kernel has evicted it. */
static bool has_stable_numbers(int fd) {
        struct statfs fs;

        if (fstatfs(fd, &fs) < 0)
                return true;
        if (fs.f_type != FUSE_SUPER_MAGIC)
                return fs.f_type != MSDOS_SUPER_MAGIC && fs.f_type != EXFAT_SUPER_MAGIC;
        errint_t r = ON_FD(getxattr, fd, "coterie.version", NULL, 0);
        return r != -ENODATA && r != -EOPNOTSUPP;
}

int inode_open(int dir, const char *name, int flags, struct inode_id id) {
        cleanup_fd int fd = openat(dir, name, flags | O_NOFOLLOW | O_CLOEXEC);
        struct stat st;

        if (fd < 0 || (id.ino != 0 && fstat(fd, &st) < 0))
                return -errno;
        if (id.ino != 0 && (st.st_uid != id.uid || (st.st_ino != id.ino && has_stable_numbers(fd))))
                return INODE_REPLACED;
        return steal_fd(&fd);
}

/* Only a directory is really opened: a FIFO could block, and a device could act on it. */
static int open_for_attributes(int dir, const char *name, struct inode_id id, mode_t mode) {
        int fd = inode_open(dir, name, S_ISDIR(mode) ? O_RDONLY | O_DIRECTORY : O_PATH, id);

        return fd == -EACCES ? inode_open(dir, name, O_PATH, id) : fd;
}

static errint_t identify(int fd, struct inode_id *ret) {
        struct stat st;

        if (fstat(fd, &st) < 0)
                return -errno;
        *ret = (struct inode_id){.ino = st.st_ino, .uid = st.st_uid};
        return 0;
}

/* --- attributes */

static errint_t check(const struct inode_spec *s, enum inode_step step, const char *xattr,
                      errint_t r) {
        return r < 0 && s->refused ? s->refused(s->ctx, step, xattr, r) : r;
}

/* Returns the name, or NULL at the end. */
static char *next_xattr(struct dec *d, struct dec *ret_value) {
        size_t name_len = 0;
        size_t len = 0;

        if (dec_left(d) == 0)
                return NULL;
        const uint8_t *name = dec_bytes(d, dec_left(d), &name_len);
        const uint8_t *value = dec_bytes(d, dec_left(d), &len);
        dec_init(ret_value, value, len);
        return d->err ? NULL : g_strndup((const char *)name, name_len);
}

static bool find_xattr(const struct inode_spec *s, const char *wanted, struct dec *ret_value) {
        struct dec d;

        for (dec_init(&d, s->xattrs, s->xattrs_len);;) {
                g_autofree char *name = next_xattr(&d, ret_value);
                if (!name || strcmp(name, wanted) == 0)
                        return name != NULL;
        }
}

static errint_t remove_other_xattrs(int fd, const struct inode_spec *s) {
        cleanup_free char *names = xcalloc(XATTR_LIST_MAX + 1, 1); /* ends with an empty name */
        errint_t r = ON_FD(listxattr, fd, names, XATTR_LIST_MAX);
        struct dec value;

        r = check(s, INODE_XATTR, "", r == -EOPNOTSUPP ? 0 : r);
        for (const char *name = names; r == 0 && *name; name += strlen(name) + 1)
                if (!g_str_has_prefix(name, s->keep_only) && !find_xattr(s, name, &value))
                        r = check(s, INODE_XATTR, name, ON_FD(removexattr, fd, name));
        return r;
}

static errint_t drop_inherited_acl(int fd, const struct inode_spec *s, const char *name) {
        if (s->inherit_acls || ON_FD(getxattr, fd, name, NULL, 0) < 0)
                return 0;
        return check(s, INODE_XATTR, name, ON_FD(removexattr, fd, name));
}

/* All but the access ACL, which may take away the permission to set them. */
static errint_t set_xattrs(int fd, const struct inode_spec *s) {
        struct dec d;
        struct dec value;
        errint_t r = 0;

        for (dec_init(&d, s->xattrs, s->xattrs_len); r == 0;) {
                g_autofree char *name = next_xattr(&d, &value);
                if (!name)
                        return check(s, INODE_XATTR, "", d.err);
                if (strcmp(name, ACL_ACCESS) != 0 && !xattr_is_reserved(name, strlen(name)))
                        r = check(s, INODE_XATTR, name,
                                  ON_FD(setxattr, fd, name, value.p, dec_left(&value), 0));
        }
        return r;
}

/* The mode that agrees with an access ACL; see acl(5). Its group bits are the mask if the ACL is in
 * force, and otherwise no more than the ACL grants the owning group. */
static mode_t mode_of_acl(mode_t mode, struct dec acl, bool in_force) {
        struct acl_entry e;

        for (size_t i = 0; acl_get(acl.p, dec_left(&acl), i, &e); i++) {
                unsigned shift = e.tag == ACL_OWNER ? 6 : e.tag == ACL_OTHER ? 0 : 3;
                if (e.tag != ACL_USER && e.tag != ACL_GROUP)
                        mode = (mode & ~(7U << shift)) |
                               (((e.perm & 7) << shift) & (in_force ? ~0U : mode));
        }
        return mode;
}

static errint_t set_attributes(int fd, const struct inode_spec *s, bool existed) {
        const struct attr *a = &s->attr;
        const struct timespec times[] = {{a->atime.sec, a->atime.nsec},
                                         {a->mtime.sec, a->mtime.nsec}};
        mode_t mode = a->mode & ALLPERMS;
        struct dec acl;
        errint_t r = 0;

        if (fchownat(fd, "", a->uid, a->gid, AT_EMPTY_PATH) < 0) {
                r = check(s, INODE_OWNER, NULL, -errno);
                mode &= ~(mode_t)(S_ISUID | S_ISGID);
        }
        if (r == 0 && existed && s->keep_only)
                r = remove_other_xattrs(fd, s);
        if (r == 0)
                r = set_xattrs(fd, s);
        if (r == 0 && utimensat(fd, "", times, AT_EMPTY_PATH) < 0)
                r = check(s, INODE_TIMES, NULL, -errno);
        if (r == 0 && !S_ISLNK(a->mode) && find_xattr(s, ACL_ACCESS, &acl)) {
                r = ON_FD(setxattr, fd, ACL_ACCESS, acl.p, dec_left(&acl), 0);
                mode = mode_of_acl(mode, acl, r == 0);
                r = check(s, INODE_XATTR, ACL_ACCESS, r);
        }
        if (r == 0 && !S_ISLNK(a->mode))
                r = check(s, INODE_MODE, NULL, ON_FD(chmod, fd, mode));
        return r;
}

errint_t inode_update(int dir, const char *name, struct inode_id id, const struct inode_spec *s) {
        cleanup_fd int fd = open_for_attributes(dir, name, id, s->attr.mode);

        return fd < 0 ? fd : set_attributes(fd, s, true);
}

errint_t inode_reuse_directory(int dir, const char *name, const struct inode_spec *s,
                               bool may_update, struct inode_id *ret) {
        cleanup_fd int fd = inode_open(dir, name, O_PATH | O_DIRECTORY, INODE_ANY);
        struct stat st;

        if (fd < 0 || fstat(fd, &st) < 0)
                return fd < 0 ? fd : -errno;
        bool foreign = geteuid() == 0 && st.st_uid != 0 && st.st_uid != s->attr.uid;
        bool exposed = !(s->attr.mode & S_IXOTH) &&
                       (foreign || (st.st_mode & ~s->attr.mode & (S_IXGRP | S_IXOTH)));
        if (exposed && foreign && !may_update)
                return -EPERM;
        struct inode_spec writable = *s;
        writable.attr.mode |= S_IRWXU;
        errint_t r = exposed && may_update ? set_attributes(fd, &writable, true) : 0;
        if (!exposed && may_update && geteuid() != 0 && (st.st_mode & S_IRWXU) != S_IRWXU)
                (void)ON_FD(chmod, fd, (st.st_mode & ALLPERMS) | S_IRWXU); /* else filling fails */
        return r < 0 ? r : identify(fd, ret);
}

/* --- creating */

bool inode_has_entries(int dir) {
        cleanup_fd int fd = openat(dir, ".", O_RDONLY | O_CLOEXEC);
        DIR *d = fd < 0 ? NULL : fdopendir(fd);
        const struct dirent *e = NULL;

        if (!d)
                return false;
        (void)steal_fd(&fd); /* d owns it */
        while ((e = readdir(d)) && !op_name_valid(e->d_name, strlen(e->d_name))) {
        }
        (void)closedir(d); /* only read */
        return e != NULL;
}

/* Only open(2) creates an inode and returns it in one step. After the other calls, the name must
 * lead to the new inode or to one that is as good. */
static errint_t check_new(int fd, const struct inode_spec *s) {
        const struct attr *a = &s->attr;
        char target[PATH_MAX];
        struct stat st;

        if (fstat(fd, &st) < 0)
                return -errno;
        if ((st.st_mode ^ a->mode) & S_IFMT || (!S_ISDIR(a->mode) && st.st_nlink != 1))
                return INODE_REPLACED;
        if (S_ISLNK(a->mode)) {
                ssize_t n = readlinkat(fd, "", target, sizeof(target) - 1);
                target[MAX_OF(n, 0)] = '\0';
                return strcmp(target, s->target) == 0 ? 0 : INODE_REPLACED;
        }
        if (!S_ISDIR(a->mode)) { /* a path rule may have set owner and mode at once */
                bool ours = st.st_uid == geteuid() && !(st.st_mode & ALLPERMS);
                bool same_device = S_ISFIFO(a->mode) || S_ISSOCK(a->mode) || st.st_rdev == a->rdev;
                return same_device && (ours || st.st_uid == a->uid) ? 0 : INODE_REPLACED;
        }
        /* Either somebody else's directory, or a filesystem that maps owners and may refuse. */
        bool foreign = st.st_uid != geteuid() && st.st_uid != a->uid;
        if ((foreign || st.st_mode & ~a->mode & (S_IRWXG | S_IRWXO)) && !inode_has_entries(fd)) {
                if (foreign)
                        (void)!fchownat(fd, "", geteuid(), (gid_t)-1, AT_EMPTY_PATH);
                (void)ON_FD(chmod, fd, S_IRWXU | (st.st_mode & (S_ISGID | S_ISVTX)));
        }
        return inode_has_entries(fd) ? INODE_REPLACED : 0;
}

errint_t inode_fill_from_blob(void *content, int fd) {
        uint64_t end = 0;
        errint_t r = 0;

        for (int64_t at = 0; r == 0 && (at = blob_next(content, end, true)) >= 0;) {
                const uint8_t *p = NULL;
                size_t n = blob_span(content, (uint64_t)at, &p);
                r = io_pwrite_all(fd, p, n, (uint64_t)at);
                end = (uint64_t)at + n;
        }
        if (r == 0 && end != blob_size(content) && ftruncate(fd, (off_t)blob_size(content)) < 0)
                return -errno;
        return r;
}

static errint_t complete(int fd, const struct inode_spec *s) {
        const mode_t mode = s->attr.mode;
        errint_t r = S_ISREG(mode) ? s->fill(s->ctx, fd) : check_new(fd, s);

        /* A close sends the content on its way, and returns the error of that. */
        if (r == 0 && S_ISREG(mode) && close(fcntl(fd, F_DUPFD_CLOEXEC, 0)) < 0)
                r = -errno;
        if (r == 0 && !S_ISLNK(mode))
                r = drop_inherited_acl(fd, s, ACL_ACCESS);
        if (r < 0)
                return r;
        return S_ISDIR(mode) ? drop_inherited_acl(fd, s, ACL_DEFAULT)
                             : set_attributes(fd, s, false);
}

/* Others than root need the permission to write in order to set xattrs. A file that stays private
 * and the caller's needs no mark, which would cost a chmod. */
static mode_t first_file_mode(const struct inode_spec *s) {
        mode_t mode = geteuid() == 0 ? s->attr.mode & 0600 : 0600;

        if (s->sticky && (s->attr.mode & (S_IRWXG | S_IRWXO) || s->attr.uid != geteuid()))
                mode |= S_ISVTX;
        return mode;
}

errint_t inode_create(int dir, const char *name, const struct inode_spec *s, struct inode_id *ret) {
        const mode_t mode = s->attr.mode;
        cleanup_fd int fd = -1;
        errint_t r = 0;

        if (S_ISREG(mode))
                r = fd = openat(dir, name, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC,
                                first_file_mode(s));
        else if (S_ISDIR(mode))
                r = mkdirat(dir, name, S_IRWXU | (s->sticky ? S_ISVTX : 0));
        else if (S_ISLNK(mode))
                r = symlinkat(s->target, dir, name);
        else
                r = mknodat(dir, name, mode & S_IFMT, s->attr.rdev);
        if (r < 0)
                return -errno;
        if (!S_ISREG(mode))
                fd = open_for_attributes(dir, name, INODE_ANY, mode);
        r = fd == -ENOTDIR ? INODE_REPLACED : fd < 0 ? fd : complete(fd, s);
        if (r == 0)
                r = identify(fd, ret);
        if (r < 0 && r != INODE_REPLACED) /* the first error counts */
                (void)unlinkat(dir, name, S_ISDIR(mode) ? AT_REMOVEDIR : 0);
        return r;
}

errint_t inode_link(int from_dir, const char *from, struct inode_id id, int dir, const char *name) {
        cleanup_fd int fd = inode_open(from_dir, from, O_PATH, id);
        char path[32];

        if (fd < 0)
                return fd;
        if (linkat(fd, "", dir, name, AT_EMPTY_PATH) == 0)
                return 0;
        /* ENOENT: that takes a privilege. */
        return errno != ENOENT || linkat(AT_FDCWD, fd_path(fd, path), dir, name, AT_SYMLINK_FOLLOW)
                       ? -errno
                       : 0;
}

errint_t inode_remove(int dir, const char *name) {
        if (unlinkat(dir, name, 0) == 0)
                return 0;
        return errno == EISDIR && unlinkat(dir, name, AT_REMOVEDIR) == 0 ? 0 : -errno;
}

static errint_t rename_within(int dir, const char *from, const char *to, unsigned flags) {
        return (flags ? renameat2(dir, from, dir, to, flags) : renameat(dir, from, dir, to)) < 0
                       ? -errno
                       : 0;
}

errint_t inode_install(int dir, const char *temporary, const char *name,
                       struct inode_replacement how) {
        const unsigned flags = how.displaced   ? RENAME_EXCHANGE
                               : how.exclusive ? RENAME_NOREPLACE
                                               : 0;
        errint_t r = rename_within(dir, temporary, name, flags);

        if (how.any_type && (r == -EISDIR || r == -ENOTDIR))
                r = inode_remove(dir, name) ?: rename_within(dir, temporary, name, flags);
        if (r == 0 && how.displaced) {
                r = how.displaced(how.ctx, dir, temporary) ?: inode_remove(dir, temporary);
                /* If the old inode cannot be put back, both names stay. */
                if (r == 0 || rename_within(dir, temporary, name, flags) < 0)
                        return r;
        }
        (void)inode_remove(dir, temporary); /* left after a failure, or if both were one inode */
        return r;
}

/* NOLINTNEXTLINE(misc-no-recursion): once for each missing component */
errint_t inode_open_path(const char *path, struct resolve_guard guard, int *ret_fd,
                         bool *ret_created, char why[RESOLVE_WHY]) {
        const struct inode_spec spec = {.attr = {.mode = S_IFDIR, .uid = geteuid()}};
        g_autofree char *name = g_path_get_basename(path);
        const char *last = g_strrstr(path, name);
        cleanup_fd int dir = -1;
        struct inode_id id = INODE_ANY;
        errint_t r = resolve_open_guarded(path, O_RDONLY | O_DIRECTORY, 0, guard, ret_fd, why);

        *ret_created = false;
        if (r != -ENOENT || !last || !op_name_valid(name, strlen(name)))
                return r;
        g_autofree char *parent =
                last == path ? g_strdup(".") : g_strndup(path, (size_t)(last - path));
        r = resolve_open_guarded(parent, O_PATH | O_DIRECTORY, 0, guard, &dir, why);
        if (r == -ENOENT)
                r = inode_open_path(parent, guard, &dir, ret_created, why);
        if (r < 0)
                return r;
        r = inode_create(dir, name, &spec, &id);
        *ret_created = r == 0;
        if (r == -EEXIST)
                return resolve_open_guarded(path, O_RDONLY | O_DIRECTORY, 0, guard, ret_fd, why);
        int fd = r < 0 ? r : inode_open(dir, name, O_RDONLY | O_DIRECTORY, id);
        if (fd < 0)
                (void)g_strlcpy(why, inode_strerror(fd), RESOLVE_WHY);
        else
                *ret_fd = fd;
        return MIN_OF(fd, 0);
}
