/* tar_extract.c: extracts an archive into the current directory.
 *
 * A member whose name is taken is built under a temporary name and renamed once it is complete.
 * libarchive's own extraction cannot be used: it also installs files that it wrote only in part.
 * Paths are resolved one component at a time, and never through a symlink. */
#include "common/interrupt.h"
#include "pax.h"
#include "tar.h"
#include "tar_reader.h"

#include "base/env.h"
#include <fcntl.h>
#include <glib.h>
#include <inttypes.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <unistd.h>

struct extraction {
        struct tar_reader *reader;
        int root;
        tar_problem_fn problem;
        void *ctx;
        struct tar_counts counts;
        uint64_t problems;
        GTree *directories; /* path -> entry, children first; their attributes are set last */
        GHashTable *failed; /* paths that were not extracted */
        bool exact_acls;    /* the archive records default ACLs, so members inherit none */
};

/* Reports a problem and returns false. error is an errno, or 0. */
static bool report(struct extraction *x, struct archive_entry *entry, const char *what, int error) {
        const char *cause = error == ENOTUNIQ
                                    ? "a rule makes this name unique, and another directory has it"
                                    : strerror(error);
        g_autofree char *why = g_strconcat(what, error ? ": " : NULL, cause, NULL);

        x->problems++;
        x->problem(x->ctx, archive_entry_pathname(entry), why, error);
        return false;
}

/* errno after a failure to create `name`. The mount reports a unique rule as EEXIST; that becomes
 * ENOTUNIQ, because the name does not exist here. */
static int creation_error(int directory, const char *name) {
        int error = errno;
        struct stat st;

        if (error == EEXIST && fstatat(directory, name, &st, AT_SYMLINK_NOFOLLOW) < 0)
                return ENOTUNIQ;
        return error;
}

/* --- paths */

/* Returns "." or "./a/b", without a leading slash as in tar(1). NULL if the path contains "..". */
static char *normalise(const char *path) {
        g_auto(GStrv) parts = g_strsplit(path, "/", -1);
        GString *out = g_string_new(".");

        for (char **part = parts; *part; part++) {
                if (strcmp(*part, "..") == 0)
                        return g_string_free(out, true);
                if (**part && strcmp(*part, ".") != 0)
                        g_string_append_printf(out, "/%s", *part);
        }
        return g_string_free(out, false);
}

static const char *last_name(const char *path) {
        const char *slash = strrchr(path, '/');

        return slash ? slash + 1 : path;
}

/* Returns a descriptor of the directory that holds the path, or -errno. */
static int open_parent(const struct extraction *x, const char *path, bool create) {
        const int flags = O_PATH | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC;
        g_auto(GStrv) parts = g_strsplit(path, "/", -1);
        int fd = openat(x->root, ".", flags), error = errno;

        for (char **part = parts + 1; fd >= 0 && part[0] && part[1]; part++) {
                cleanup_fd int parent = fd;

                fd = openat(parent, *part, flags);
                if (fd < 0 && errno == ENOENT && create && mkdirat(parent, *part, 0775) == 0)
                        fd = openat(parent, *part, flags);
                error = fd < 0 ? creation_error(parent, *part) : 0;
        }
        return fd < 0 ? -error : fd;
}

/* --- attributes: set through fd, or by name for the file types that cannot be opened (fd < 0) */

static void set_xattrs(struct extraction *x, struct archive_entry *entry, int fd, const char *name,
                       bool acls) {
        const char *key;
        const void *value;
        size_t len;

        for (int n = archive_entry_xattr_reset(entry); n > 0; n--) {
                char quoted[512];

                (void)archive_entry_xattr_next(entry, &key, &value, &len); /* counted above */
                if (g_str_has_prefix(key, "system.posix_acl_") != acls ||
                    (fd < 0 ? lsetxattr(name, key, value, len, 0)
                            : fsetxattr(fd, key, value, len, 0)) == 0)
                        continue;
                int error = errno;
                g_autofree char *what = g_strconcat(
                        "cannot set ", log_quote(key, strlen(key), quoted, sizeof(quoted)), NULL);
                report(x, entry, what, error);
        }
}

static void set_times(struct extraction *x, struct archive_entry *entry, int fd, const char *name) {
        struct timespec times[] = {{archive_entry_atime(entry), archive_entry_atime_nsec(entry)},
                                   {archive_entry_mtime(entry), archive_entry_mtime_nsec(entry)}};

        if (!archive_entry_atime_is_set(entry))
                times[0].tv_nsec = UTIME_OMIT;
        if (!archive_entry_mtime_is_set(entry))
                times[1].tv_nsec = UTIME_OMIT;
        if (fd < 0 ? utimensat(AT_FDCWD, name, times, AT_SYMLINK_NOFOLLOW) : futimens(fd, times))
                report(x, entry, "cannot set the times", errno);
}

/* The order matters: chown clears capabilities and setuid, and chmod changes an ACL's mask. */
static void set_attributes(struct extraction *x, struct archive_entry *entry, int fd,
                           const char *name) {
        uid_t uid = (uid_t)archive_entry_uid(entry);
        gid_t gid = (gid_t)archive_entry_gid(entry);
        mode_t mode = archive_entry_perm(entry) & ALLPERMS;

        if (fd < 0 ? lchown(name, uid, gid) : fchown(fd, uid, gid)) {
                report(x, entry, "cannot set the owner", errno);
                mode &= ~(mode_t)(S_ISUID | S_ISGID);
        }
        set_xattrs(x, entry, fd, name, false);
        if (archive_entry_filetype(entry) != AE_IFLNK) {
                if (fd < 0 ? fchmodat(AT_FDCWD, name, mode, AT_SYMLINK_NOFOLLOW) : fchmod(fd, mode))
                        report(x, entry, "cannot set the mode", errno);
                set_xattrs(x, entry, fd, name, true);
        }
        set_times(x, entry, fd, name);
}

static void drop_inherited_acls(struct extraction *x, struct archive_entry *entry,
                                const char *name) {
        static const char *const keys[] = {ACL_ACCESS, ACL_DEFAULT};

        for (size_t i = 0; x->exact_acls && i < ARRAY_LEN(keys); i++)
                if (lgetxattr(name, keys[i], NULL, 0) > 0 && lremovexattr(name, keys[i]) < 0)
                        report(x, entry, "cannot remove an inherited ACL", errno);
}

static gboolean finish_directory(void *path, void *entry, void *ctx) {
        struct extraction *x = ctx;
        cleanup_fd int parent = open_parent(x, path, false), fd = -1;

        if (parent >= 0)
                fd = openat(parent, last_name(path), O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
        if (fd < 0)
                report(x, entry, "cannot set its attributes", parent < 0 ? -parent : errno);
        else
                set_attributes(x, entry, fd, NULL);
        return false; /* continue */
}

/* --- members: each is made in the current directory, and leaves nothing behind if it fails */

static bool write_content(struct extraction *x, struct archive_entry *entry, int fd) {
        int64_t size = archive_entry_size(entry), end = 0;
        uint64_t bytes = 0;
        struct tar_block b;
        int more;

        while ((more = tar_reader_data(x->reader, &b)) > 0) {
                if (b.offset < 0 || b.offset > size || b.len > (uint64_t)(size - b.offset))
                        return report(x, entry, "not loaded: its sparse map is damaged", 0);
                for (size_t done = 0; done < b.len;) {
                        ssize_t n = pwrite(fd, (const char *)b.data + done, b.len - done,
                                           b.offset + (off_t)done);
                        if (n <= 0)
                                return report(x, entry, "Write failed", n < 0 ? errno : EIO);
                        done += (size_t)n;
                        end = b.offset + (off_t)done;
                }
                bytes += b.len;
        }
        if (more < 0)
                return report(x, entry, "not loaded: its content is incomplete", 0);
        if (end < size && ftruncate(fd, size) < 0)
                return report(x, entry, "Write failed", errno);
        int copy = dup(fd); /* closing it submits gathered writes and returns their error */
        if (copy < 0 || close(copy) < 0)
                return report(x, entry, "Write failed", errno);
        x->counts.bytes += bytes;
        return true;
}

static bool make_inode(struct extraction *x, struct archive_entry *entry, const char *name) {
        mode_t type = archive_entry_filetype(entry);
        const char *target = archive_entry_symlink(entry);
        cleanup_fd int fd = -1;
        int r;

        if (type == AE_IFREG)
                r = fd = open(name, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
        else if (type == AE_IFLNK)
                r = symlink(target ? target : "", name);
        else if (type == AE_IFDIR)
                r = mkdir(name, 0700 | (archive_entry_perm(entry) & 0055));
        else if (type == AE_IFIFO || type == AE_IFCHR || type == AE_IFBLK)
                r = mknod(name, type | 0600, archive_entry_rdev(entry));
        else
                return report(x, entry, "its file type is unknown", 0);
        if (r < 0)
                return report(x, entry, "cannot be created", creation_error(AT_FDCWD, name));
        interrupt_removes(name);
        if (type == AE_IFREG && !write_content(x, entry, fd)) {
                if (unlink(name) < 0)
                        report(x, entry, "cannot remove the incomplete copy", errno);
                return false;
        }
        drop_inherited_acls(x, entry, name);
        if (type != AE_IFDIR)
                set_attributes(x, entry, fd, name);
        return true;
}

static bool make_link(struct extraction *x, struct archive_entry *entry, const char *name) {
        g_autofree char *target = normalise(archive_entry_hardlink(entry));
        int64_t size = archive_entry_size(entry);
        struct stat st;

        if (!target)
                return report(x, entry, "its link target contains '..'", 0);
        if (g_hash_table_contains(x->failed, target))
                return report(x, entry, "it is a hard link to a file that was not loaded", 0);
        cleanup_fd int parent = open_parent(x, target, false);
        if (parent < 0 || fstatat(parent, last_name(target), &st, AT_SYMLINK_NOFOLLOW) < 0)
                return report(x, entry, "cannot find its link target",
                              parent < 0 ? -parent : errno);
        if (size > 0 && size != st.st_size) /* pax allows a link to repeat the content */
                return report(x, entry, "it is a hard link, but differs from its target", 0);
        if (linkat(parent, last_name(target), AT_FDCWD, name, 0) < 0)
                return report(x, entry, "cannot be linked", creation_error(AT_FDCWD, name));
        return true;
}

static bool is_directory(struct archive_entry *entry) {
        return !archive_entry_hardlink(entry) && archive_entry_filetype(entry) == AE_IFDIR;
}

static bool install(struct extraction *x, struct archive_entry *entry, const char *name) {
        char temporary[32];
        struct stat old;
        bool taken = lstat(name, &old) == 0;

        if (taken && S_ISDIR(old.st_mode) && is_directory(entry))
                return true;
        (void)snprintf(temporary, sizeof(temporary), ".load-%016" PRIx64,
                       env_random64(env_system()));
        const char *as = taken ? temporary : name;
        bool good =
                archive_entry_hardlink(entry) ? make_link(x, entry, as) : make_inode(x, entry, as);

        if (good && taken) {
                /* rename(2) cannot replace a file with a directory, or the reverse. */
                bool other_kind = S_ISDIR(old.st_mode) || is_directory(entry);
                if ((other_kind && remove(name) < 0) || rename(temporary, name) < 0)
                        good = report(x, entry, "cannot replace the existing file", errno);
                (void)remove(temporary); /* left after a failure, or if both were one inode */
        }
        interrupt_removes(NULL);
        return good;
}

static uint64_t *counter_of(struct tar_counts *c, struct archive_entry *entry) {
        if (archive_entry_hardlink(entry))
                return &c->links;
        switch (archive_entry_filetype(entry)) {
        case AE_IFREG:
                return &c->files;
        case AE_IFDIR:
                return &c->directories;
        case AE_IFLNK:
                return &c->symlinks;
        default:
                return &c->others;
        }
}

static bool extract(struct extraction *x, const struct tar_member *m, const char *path) {
        if (m->problem[0])
                report(x, m->entry, m->problem, 0);
        if (m->unusable)
                return false;
        cleanup_fd int parent = open_parent(x, path, true);
        if (parent == -ENOTDIR)
                return report(x, m->entry, "its path leads through a symlink or a file", 0);
        if (parent < 0 || fchdir(parent) < 0)
                return report(x, m->entry, "cannot enter its directory",
                              parent < 0 ? -parent : errno);
        x->exact_acls |= archive_entry_acl_count(m->entry, ARCHIVE_ENTRY_ACL_TYPE_DEFAULT) > 0;
        if (!install(x, m->entry, last_name(path)))
                return false;
        ++*counter_of(&x->counts, m->entry);
        if (is_directory(m->entry))
                g_tree_replace(x->directories, g_strdup(path), archive_entry_clone(m->entry));
        else
                g_tree_remove(x->directories, path);
        return true;
}

static int children_first(const void *a, const void *b, void *ctx) {
        (void)ctx;
        return strcmp(b, a);
}

static void free_entry(void *entry) {
        archive_entry_free(entry);
}

errint_t tar_extract(int fd, tar_problem_fn problem, void *ctx, struct tar_counts *ret,
                     uint64_t *ret_problems, char *fault, size_t fault_size) {
        CLEANUP(tar_reader_freep) struct tar_reader *reader = tar_reader_new(fd);
        g_autoptr(GTree) directories = g_tree_new_full(children_first, NULL, g_free, free_entry);
        g_autoptr(GHashTable) failed = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);
        cleanup_fd int root = open(".", O_PATH | O_CLOEXEC);
        struct extraction x = {.reader = reader,
                               .root = root,
                               .problem = problem,
                               .ctx = ctx,
                               .directories = directories,
                               .failed = failed};
        const struct tar_member *m;
        int more;

        if (root < 0) {
                errint_t error = -errno;
                (void)snprintf(fault, fault_size, "cannot open the directory: %s",
                               strerror(-error));
                return error;
        }
        while ((more = tar_reader_next(reader, &m)) > 0) {
                g_autofree char *path = normalise(archive_entry_pathname(m->entry));

                if (!path)
                        report(&x, m->entry, "its path contains '..'", 0);
                else if (extract(&x, m, path))
                        g_hash_table_remove(failed, path);
                else
                        g_hash_table_add(failed, g_strdup(path));
        }
        g_tree_foreach(directories, finish_directory, &x);
        (void)snprintf(fault, fault_size, "%s", tar_reader_fault(reader));
        *ret = x.counts;
        *ret_problems = x.problems;
        return more;
}
