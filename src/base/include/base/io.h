/* io.h: complete reads and writes, and files that appear under their name whole or not at all.
 * A `dir` is a directory's descriptor or AT_FDCWD, as for openat(2). Any thread. */
#pragma once

#include "base/base.h"

#include <fcntl.h>
#include <limits.h>
#include <sys/stat.h>

/* --- These go on after a short count or EINTR, and are async-signal-safe. */

errint_t io_write_all(int fd, const void *p, size_t n);
errint_t io_pwrite_all(int fd, const void *p, size_t n, uint64_t offset);
/* *ret_n is less than n only at the end of the file. If ret_n is NULL, that is -EBADMSG. */
errint_t io_read_all(int fd, void *p, size_t n, size_t *ret_n);
errint_t io_pread_all(int fd, void *p, size_t n, uint64_t offset, size_t *ret_n);
/* The start of a file, such as one in /proc, as a string. It is empty after a failure. */
errint_t io_read_text(int dir, const char *path, char *buf, size_t size);

/* Waits for input, a hang-up, or the end of a pidfd's process. A signal ends the wait. */
bool io_is_readable(int fd, int wait_ms);

/* --- Everything up to the end of the file, malloc'ed, with a NUL after it. -EFBIG: there are more
 * than max bytes. ret_len may be NULL. */

errint_t io_read_fd(int fd, size_t max, char **ret, size_t *ret_len);
errint_t io_read_file(int dir, const char *path, size_t max, char **ret, size_t *ret_len);

/* --- Names */

/* -EEXIST: `to` exists. Without RENAME_NOREPLACE (NFS, FUSE) it uses link(2). Without that too
 * (exFAT, or for a directory) it checks and then renames, which is not atomic. */
errint_t io_rename_noreplace(int from_dir, const char *from, int to_dir, const char *to);
/* Flushes the directory that holds path. */
errint_t io_flush_parent(int dir, const char *path);

/* --- Replacing a file
 *
 * The content goes to a new file under a temporary name, which is flushed and renamed; then the
 * directory is flushed. A symlink at either name is replaced, never followed. */

struct io_options {
        bool exclusive; /* -EEXIST instead of replacing */
        bool no_flush;  /* of the file and the directory: the caller sees to it */
        /* The file is private (0600) unless one of these is set. If the filesystem or the caller's
         * privileges refuse the owner or the mode, the file is written all the same. */
        mode_t mode;
        const struct stat *like; /* its owner, group and mode */
};

/* Starts zeroed. The caller may use fd and read the other fields. */
struct io_file {
        int fd; /* open for reading and writing */
        int dir, temporary_dir;
        char name[NAME_MAX + 1], temporary[NAME_MAX + 1];
        bool open, owns_dir, exclusive, no_flush;
        bool named; /* it has been renamed, even if flushing the directory failed */
};

#define IO_PARTIAL ".coterie-partial" /* no user's file is named so */

/* The temporary name is path + IO_PARTIAL. The writer locks that file: -EBUSY if another one is at
 * work, while the file of one that was killed is removed. */
errint_t io_file_begin(struct io_file *f, int dir, const char *path, struct io_options options);
/* With a temporary name that nobody else uses meanwhile; a leftover is removed. Both names are
 * single components, and both directories must stay open until io_file_done. */
errint_t io_file_begin_at(struct io_file *f, int temporary_dir, const char *temporary, int dir,
                          const char *name, struct io_options options);
errint_t io_file_commit(struct io_file *f);
/* Closes the file, and removes it unless it has its name. For CLEANUP(). */
void io_file_done(struct io_file *f);

/* All of the above, for content in memory. */
errint_t io_replace(int dir, const char *path, const void *p, size_t n, struct io_options options);
