/* resolve.h: realpath(3) and open(2) for paths that lead through other users' directories.
 *
 * Both refuse, with -EACCES, a symlink that fs.protected_symlinks=1 would refuse: one in a sticky,
 * world-writable directory that belongs to neither the caller nor the directory's owner. They do so
 * for every component, whatever the sysctl says. On any failure, `why` holds the text to show after
 * the path. Any thread. */
#pragma once

#include "base/base.h"

#include <sys/stat.h>

#define RESOLVE_WHY 512

/* Of a directory: sticky and world-writable, like /tmp. */
static inline bool resolve_is_shared(mode_t mode) {
        return (mode & S_ISVTX) && (mode & S_IWOTH);
}

/* Judges a path that has led through symlinks, before anything is opened. Zeros allow all. */
struct resolve_guard {
        /* `links` ends with NULL. They and `end` are absolute, and `end` need not exist. False
         * gives -EACCES, with the text that this has put into `why`. */
        bool (*allows)(const void *ctx, char *const *links, const char *end, char why[RESOLVE_WHY]);
        const void *ctx;
};

struct resolve_options {
        bool missing;   /* the end of the path need not exist */
        bool keep_last; /* a symlink in the last component is not followed */
        bool past;      /* parents and the working directory may be gone, or be files by now */
        /* A resolved directory below which no symlink is followed; may be NULL. */
        const char *literal;
        /* Told of each symlink and the rest of the path, before it is followed; may be NULL. */
        void (*on_symlink)(void *ctx, const char *symlink, const char *rest);
        void *ctx;
        struct resolve_guard guard;
};

/* The absolute path without symlinks, "." and "..". The caller frees it. A symlink may appear in it
 * at any time: open it with resolve_open, or use calls that follow none. */
errint_t resolve_path(const char *path, struct resolve_options options, char **ret,
                      char why[RESOLVE_WHY]);
/* Like open(2) with O_CLOEXEC. A symlink that appears after the check is an error. The links of
 * /proc, and so /dev/stdin and /dev/fd/N, work as usual. */
errint_t resolve_open(const char *path, int flags, mode_t mode, int *ret_fd, char why[RESOLVE_WHY]);
/* The same, and what it opens is what the guard has allowed. */
errint_t resolve_open_guarded(const char *path, int flags, mode_t mode, struct resolve_guard guard,
                              int *ret_fd, char why[RESOLVE_WHY]);
/* io_read_file through resolve_open. */
errint_t resolve_read(const char *path, size_t max, char **ret, size_t *ret_len,
                      char why[RESOLVE_WHY]);
/* Only the check, for a path that other code opens. Other errors are left for that code to find. */
bool resolve_refuses(const char *path, char why[RESOLVE_WHY]);
/* Whether `path` is `directory` or lies below it; both are resolved. Returns the rest of the path,
 * which begins with a slash, or NULL. */
const char *resolve_below(const char *directory, const char *path);
