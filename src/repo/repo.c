/* repo.c: see repo/repo.h. */
#include "repo/repo.h"

#include "base/env.h"
#include "base/io.h"
#include "base/log.h"
#include "repo/inode_writer.h"

#include <dirent.h>
#include <fcntl.h>
#include <glib.h>
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <unistd.h>

#define MARKER       "coterie-repository"
#define LOCK         "lock"
#define LOCK_POLL_US 50000u
/* Not `repo init`: below an empty mount point, that would put the backups on the local disk. */
#define CHECK_MOUNT "check the path, and that its filesystem is mounted"

static const char *const directories[] = {"backups", "chunks", "tmp"};

struct repo {
        char *path;
        char shown[1024]; /* the path, quoted */
        int fd, lock;
        uid_t owner;
        int nofollow; /* O_NOFOLLOW if others may write in it */
        struct repo_hooks hooks;
        char *error;
};

struct repo_id repo_id_of(const void *p, size_t n) {
        struct repo_id id = {0};
        struct sha256 h;
        sha256_begin(&h);
        sha256_add(&h, p, n);
        sha256_end(&h, id.bytes);
        return id;
}

const char *repo_id_text(const struct repo_id *id, char buf[REPO_ID_TEXT]) {
        static const char digits[] = "0123456789abcdef";
        for (size_t i = 0; i < SHA256_SIZE; i++) {
                buf[2 * i] = digits[id->bytes[i] >> 4];
                buf[2 * i + 1] = digits[id->bytes[i] & 15];
        }
        buf[REPO_ID_TEXT - 1] = '\0';
        return buf;
}

bool repo_id_parse(const char *text, size_t len, struct repo_id *ret) {
        if (len != REPO_ID_TEXT - 1 || strspn(text, "0123456789abcdef") < len)
                return false;
        for (size_t i = 0; i < SHA256_SIZE; i++)
                ret->bytes[i] = (uint8_t)(g_ascii_xdigit_value(text[2 * i]) << 4 |
                                          g_ascii_xdigit_value(text[2 * i + 1]));
        return true;
}

unsigned repo_id_hash(const void *id) {
        unsigned hash = 0;
        memcpy(&hash, id, sizeof(hash));
        return hash;
}

int repo_id_equal(const void *a, const void *b) {
        return memcmp(a, b, sizeof(struct repo_id)) == 0;
}

struct repo *repo_new(const char *path, const struct repo_hooks *hooks) {
        struct repo *r = NEW(struct repo);
        r->path = xstrdup(path);
        (void)log_quote(path, strlen(path), r->shown, sizeof(r->shown));
        r->fd = r->lock = -1;
        if (hooks)
                r->hooks = *hooks;
        return r;
}

void repo_free(struct repo *r) {
        if (!r)
                return;
        cleanup_fdp_(&r->lock);
        cleanup_fdp_(&r->fd);
        g_free(r->error);
        free(r->path);
        free(r);
}

int repo_fd(const struct repo *r) {
        return r->fd;
}

const char *repo_error(const struct repo *r) {
        return r->error ? r->error : "";
}

errint_t repo_fail(struct repo *r, errint_t error, const char *format, ...) {
        va_list ap;
        va_start(ap, format);
        char *text = g_strdup_vprintf(format, ap);
        va_end(ap);
        g_free(r->error);
        r->error = text;
        return error;
}

errint_t repo_fail_at(struct repo *r, errint_t error, const char *verb, const char *name) {
        bool full = error == -ENOSPC || error == -EDQUOT;
        bool link = r->nofollow && (error == -ELOOP || error == -ENOTDIR);
        return repo_fail(
                r, error, "cannot %s %s in %s: %s%s", verb, name, r->shown, strerror(-error),
                full   ? "; free some space, for example with `coterie repo prune DIR`"
                : link ? "; symlinks are not followed in a repository that others may write"
                       : "");
}

void repo_warn(struct repo *r, const char *text) {
        if (r->hooks.warn)
                r->hooks.warn(r->hooks.ctx, text);
}

errint_t repo_check_interrupt(struct repo *r) {
        bool interrupted = r->hooks.interrupted && r->hooks.interrupted();
        return interrupted ? repo_fail(r, -EINTR, "interrupted") : 0;
}

void repo_progress(struct repo *r, uint64_t done) {
        if (r->hooks.progress)
                r->hooks.progress(done);
}

/* --- files --- */

int repo_parent(const struct repo *r, const char *name, const char **ret_base) {
        int fd = openat(r->fd, ".", O_PATH | O_CLOEXEC);
        for (const char *slash = NULL; fd >= 0 && (slash = strchr(name, '/')); name = slash + 1) {
                g_autofree char *part = g_strndup(name, (size_t)(slash - name));
                cleanup_fd int above = fd;
                if ((fd = openat(above, part, O_PATH | O_DIRECTORY | O_CLOEXEC | r->nofollow)) < 0)
                        return -errno;
        }
        *ret_base = name;
        return fd < 0 ? -errno : fd;
}

/* Returns a descriptor, or -errno. */
static int open_file(const struct repo *r, const char *name, int flags) {
        cleanup_fd int dir = repo_parent(r, name, &name);
        int fd = dir < 0 ? -1
                         : openat(dir, name, flags | O_NONBLOCK | O_CLOEXEC | r->nofollow, 0600);
        return dir < 0 ? dir : fd < 0 ? -errno : fd;
}

errint_t repo_read(struct repo *r, const char *name, size_t max, uint8_t **ret, size_t *ret_len) {
        cleanup_fd int fd = open_file(r, name, O_RDONLY);
        char *data = NULL;
        errint_t error = fd < 0 ? fd : io_read_fd(fd, max, &data, ret_len);
        if (error == 0)
                *ret = (uint8_t *)data;
        return error;
}

errint_t repo_check_exists(const struct repo *r, const char *name) {
        cleanup_fd int fd = open_file(r, name, O_RDONLY);
        return fd < 0 ? fd : 0;
}

/* What root adds to another user's repository stays readable for that user. */
static bool hands_over(const struct repo *r) {
        return geteuid() == 0 && r->owner != 0;
}

errint_t repo_make_directory(const struct repo *r, const char *name) {
        const struct inode_spec spec = {.attr = {.mode = S_IFDIR, .uid = r->owner},
                                        .inherit_acls = true};
        cleanup_fd int dir = repo_parent(r, name, &name);
        struct inode_id id = INODE_NONE;
        errint_t error = dir < 0 ? dir : inode_create(dir, name, &spec, &id);
        cleanup_fd int fd = error == 0 && hands_over(r) ? inode_open(dir, name, O_PATH, id) : -1;
        if (fd >= 0) /* a filesystem that maps owners may refuse */
                (void)!fchownat(fd, "", r->owner, (gid_t)-1, AT_EMPTY_PATH);
        return error == -EEXIST || error == INODE_REPLACED ? 0 : error; /* by another backup */
}

/* Like repo_parent, but makes the directory if it is missing. */
static int make_parent(const struct repo *r, const char *name, const char **ret_base) {
        g_autofree char *parent = g_path_get_dirname(name);
        int fd = repo_parent(r, name, ret_base);
        errint_t error = fd == -ENOENT ? repo_make_directory(r, parent) : 0;
        return error < 0 ? error : fd == -ENOENT ? repo_parent(r, name, ret_base) : fd;
}

errint_t repo_put(struct repo *r, const char *name, const void *p, size_t n, unsigned flags) {
        return repo_put_checked(r, name, p, n, flags, NULL, NULL);
}

errint_t repo_put_checked(struct repo *r, const char *name, const void *p, size_t n, unsigned flags,
                          errint_t (*check)(struct repo *r, const void *ctx), const void *ctx) {
        const struct stat owners = {.st_uid = r->owner, .st_gid = (gid_t)-1, .st_mode = 0600};
        const struct io_options options = {.exclusive = !(flags & REPO_PUT_REPLACE),
                                           .no_flush = true,
                                           .like = hands_over(r) ? &owners : NULL};
        g_autofree char *path = g_strdup_printf("tmp/%016" PRIx64, env_random64(env_system()));
        const char *temporary = NULL;
        const char *base = NULL;
        cleanup_fd int tmp = make_parent(r, path, &temporary);
        cleanup_fd int dir = tmp < 0 ? tmp : make_parent(r, name, &base);
        CLEANUP(io_file_done) struct io_file f = {0};

        errint_t error = dir < 0 ? dir : io_file_begin_at(&f, tmp, temporary, dir, base, options);
        if (error == 0)
                error = io_write_all(f.fd, p, n);
        if (error == 0 && (((flags & (REPO_PUT_FSYNC | REPO_PUT_REPLACE)) && fsync(f.fd) < 0) ||
                           ((flags & REPO_PUT_SYNCFS) && syncfs(f.fd) < 0)))
                error = -errno;
        errint_t refusal = error == 0 && check ? check(r, ctx) : 0;
        if (refusal < 0)
                return refusal;
        if (error == 0)
                error = io_file_commit(&f);
        if (error == -ENOENT || error == -ESTALE)
                return repo_fail(r, error,
                                 "cannot write %s in %s: its temporary file has disappeared; %s",
                                 name, r->shown, REPO_PRUNED_MEANWHILE);
        return error == 0 || error == -EEXIST ? error : repo_fail_at(r, error, "write", name);
}

errint_t repo_fsync(struct repo *r, const char *name) {
        cleanup_fd int fd = open_file(r, name, O_RDONLY);
        return fd < 0 || fsync(fd) < 0 ? repo_fail_at(r, fd < 0 ? fd : -errno, "sync", name) : 0;
}

errint_t repo_syncfs(struct repo *r) {
        return syncfs(r->fd) < 0 ? repo_fail_at(r, -errno, "sync", "the files") : 0;
}

errint_t repo_each_entry(struct repo *r, const char *dir, repo_entry_fn fn, void *ctx) {
        cleanup_fd int fd = open_file(r, dir, O_RDONLY | O_DIRECTORY);
        DIR *d = fd < 0 ? NULL : fdopendir(fd);
        if (!d)
                return fd == -ENOENT ? 0 : repo_fail_at(r, fd < 0 ? fd : -errno, "list", dir);
        (void)steal_fd(&fd);
        errint_t error = 0;
        while (error == 0) {
                errno = 0;
                const struct dirent *e = readdir(d);
                if (!e) {
                        error = errno != 0 ? repo_fail_at(r, -errno, "list", dir) : 0;
                        break;
                }
                if (strcmp(e->d_name, ".") != 0 && strcmp(e->d_name, "..") != 0)
                        error = fn(ctx, dir, e->d_name, e->d_ino);
        }
        (void)closedir(d);
        return error;
}

/* --- making and opening --- */

/* Whether the owner of a directory may have put it, or a parent, into a place such as /tmp. */
static bool may_be_planted(int dir, const struct stat *st) {
        cleanup_fd int fd = openat(dir, "..", O_PATH | O_CLOEXEC);
        struct stat up;

        if (fd < 0 || fstat(fd, &up) < 0 || up.st_dev != st->st_dev || up.st_ino == st->st_ino)
                return false;
        return up.st_uid == st->st_uid ? may_be_planted(fd, &up) : resolve_is_shared(up.st_mode);
}

static errint_t open_directory(struct repo *r, bool create) {
        char why[RESOLVE_WHY];
        bool created = false;
        struct stat st;
        errint_t error = create ? inode_open_path(r->path, r->hooks.guard, &r->fd, &created, why)
                                : resolve_open_guarded(r->path, O_RDONLY | O_DIRECTORY, 0,
                                                       r->hooks.guard, &r->fd, why);
        if (error < 0 && create)
                return repo_fail(r, error, "cannot create %s: %s", r->shown, why);
        if (error < 0)
                return repo_fail(r, error, "cannot open the repository %s: %s%s", r->shown, why,
                                 error == -ENOENT ? "; " CHECK_MOUNT
                                 : strcmp(why, strerror(EACCES)) == 0
                                         ? "; only its owner can read it"
                                         : "");
        if (fstat(r->fd, &st) < 0)
                return repo_fail_at(r, -errno, "examine", "the files");
        r->owner = st.st_uid;
        if (hands_over(r) && may_be_planted(r->fd, &st))
                return repo_fail(
                        r, -EACCES,
                        "refusing to use %s, which user %u owns below a sticky, world-writable directory and could read; choose another directory",
                        r->shown, st.st_uid);
        r->nofollow = st.st_uid != geteuid() || st.st_mode & (S_IWGRP | S_IWOTH) ? O_NOFOLLOW : 0;
        return 0;
}

static errint_t refuse_entry(void *ctx, const char *dir, const char *name, uint64_t ino) {
        struct repo *r = ctx;
        (void)ino;
        if (strcmp(name, "lost+found") == 0)
                return 0;
        /* What an interrupted init has left. */
        if (strcmp(dir, ".") == 0 && (strcmp(name, LOCK) == 0 || strcmp(name, "tmp") == 0))
                return 0;
        if (strcmp(dir, ".") == 0 && (strcmp(name, "backups") == 0 || strcmp(name, "chunks") == 0))
                return repo_each_entry(r, name, refuse_entry, r);
        return repo_fail(r, -ENOTEMPTY, "%s is not empty; choose a new or empty directory",
                         r->shown);
}

/* Of the directory, or else of the nearest one above it that exists. */
static bool is_in_a_tree(const char *path) {
        g_autofree char *at = g_canonicalize_filename(path, NULL);
        while (access(at, F_OK) < 0 && strcmp(at, "/") != 0) {
                g_autofree char *missing = at;
                at = g_path_get_dirname(missing);
        }
        return getxattr(at, "coterie.version", NULL, 0) >= 0;
}

errint_t repo_init(struct repo *r) {
        if (is_in_a_tree(r->path))
                return repo_fail(
                        r, -EINVAL,
                        "%s is inside a Coterie tree; choose a directory on another filesystem",
                        r->shown);
        errint_t error = open_directory(r, true);
        if (error < 0)
                return error;
        if (faccessat(r->fd, MARKER, F_OK, 0) == 0)
                return repo_fail(r, -EEXIST, "%s is already a repository", r->shown);
        error = repo_each_entry(r, ".", refuse_entry, r);
        if (error < 0)
                return error;
        struct stat st;
        (void)fchmod(r->fd, 0700); /* some filesystems refuse it, and some ignore it */
        if ((fstat(r->fd, &st) < 0 || st.st_mode & (S_IRWXG | S_IRWXO)) && r->hooks.accepts_open &&
            !r->hooks.accepts_open(r->hooks.ctx, r->fd))
                return -ECANCELED;
        for (size_t i = 0; i < ARRAY_LEN(directories); i++) {
                error = repo_make_directory(r, directories[i]);
                if (error < 0)
                        return repo_fail_at(r, error, "create", directories[i]);
        }

        char text[32];
        int n = snprintf(text, sizeof(text), "%u\n", REPO_VERSION);
        error = repo_put(r, LOCK, "", 0, 0);
        if (error == 0 || error == -EEXIST)
                error = repo_put(r, MARKER, text, (size_t)n, REPO_PUT_REPLACE | REPO_PUT_SYNCFS);
        return error < 0 ? error : repo_fsync(r, ".");
}

static errint_t check_version(struct repo *r) {
        cleanup_free uint8_t *text = NULL;
        size_t len = 0;
        guint64 version = 0;
        errint_t error = repo_read(r, MARKER, 4096, &text, &len);
        if (error == -ENOENT && faccessat(r->fd, "chunks", F_OK, 0) == 0 &&
            faccessat(r->fd, "backups", F_OK, 0) == 0)
                return repo_fail(r, error,
                                 "%s lacks the file " MARKER
                                 "; if it is a Coterie repository, write 1 into that file",
                                 r->shown);
        if (error == -ENOENT)
                return repo_fail(r, error, "%s is not a Coterie repository; " CHECK_MOUNT,
                                 r->shown);
        if (error < 0)
                return repo_fail_at(r, error, "read", MARKER);
        char *line = (char *)text;
        line[strcspn(line, "\r\n")] = '\0';
        if (!g_ascii_string_to_unsigned(line, 10, 1, UINT32_MAX, &version, NULL))
                return repo_fail(r, -EBADMSG,
                                 "the file " MARKER
                                 " in %s is damaged; it should hold the format version, such as 1",
                                 r->shown);
        if (version > REPO_VERSION)
                return repo_fail(
                        r, -ENOTSUP,
                        "%s has the newer format %u, and this version reads format %u; upgrade coterie",
                        r->shown, (unsigned)version, REPO_VERSION);
        return 0;
}

static errint_t take_lock(struct repo *r, bool exclusive) {
        r->lock = open_file(r, LOCK, O_RDWR | O_CREAT);
        if (!exclusive && (r->lock == -EROFS || r->lock == -EACCES)) {
                r->lock = open_file(r, LOCK, O_RDONLY);
                if (r->lock == -ENOENT) /* a read-only copy without empty files */
                        return 0;
        }
        if (r->lock < 0)
                return repo_fail_at(r, r->lock, "open", LOCK);
        for (bool first = true; flock(r->lock, (exclusive ? LOCK_EX : LOCK_SH) | LOCK_NB) < 0;
             first = false) {
                if (errno != EWOULDBLOCK)
                        return repo_fail_at(r, -errno, "take the", LOCK);
                if (first)
                        repo_warn(r, "waiting for another command that uses the repository");
                if (repo_check_interrupt(r) < 0)
                        return -EINTR;
                g_usleep(LOCK_POLL_US);
        }
        return 0;
}

errint_t repo_open_unlocked(struct repo *r) {
        errint_t error = open_directory(r, false);
        return error < 0 ? error : check_version(r);
}

errint_t repo_open(struct repo *r, bool exclusive) {
        errint_t error = repo_open_unlocked(r);
        return error < 0 ? error : take_lock(r, exclusive);
}
