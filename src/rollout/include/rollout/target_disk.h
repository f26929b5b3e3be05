/* target_disk.h: file operations on absolute paths that follow no symlink in any component,
 * because other users may write in a target. Main thread only. */
#pragma once

#include "mounted/mounted.h"
#include "rollout/target_files.h"

#define DISK_STATE(name) CLEANUP(mounted_state_done) struct mounted_state name = {0}
#define DISK_WORK        ".coterie-work" /* begins the name of an installation's own directory */

/* "PATH: TEXT", to g_free. */
char *disk_refusal(const char *path, const char *text);
char *disk_problem(const char *path, errint_t r); /* NULL for 0 */

struct statx disk_stat(const char *path);                        /* zeros if it cannot be reached */
int64_t disk_ctime_us(const char *path);                         /* likewise */
errint_t disk_read(const char *path, struct mounted_state *ret); /* a missing path has mode 0 */
/* The same without the content. ret_digest may be NULL. Needs little memory for any file. */
errint_t disk_describe(const char *path, struct mounted_state *ret,
                       struct target_digest *ret_digest);
errint_t disk_digest(const char *path, struct target_digest *ret);
errint_t disk_list(const char *path, GPtrArray **ret_names);
/* An existing directory only gets the attributes. A file is flushed, but its name is not. */
errint_t disk_create(const char *path, const struct txn_node *node);
/* disk_create in two halves. Writing all files before flushing any saves journal commits. */
errint_t disk_write(const char *path, const struct txn_node *node);
/* Flushes these files and directories, and passes over anything else. Many cost no more flushes
 * than a few. */
errint_t disk_flush_all(const GPtrArray *paths);
errint_t disk_create_parents(const char *path, mode_t mode); /* flushed */
errint_t disk_rename(const char *from, const char *to, unsigned flags);
errint_t disk_touch(const char *path);
errint_t disk_link(const char *from, const char *to);
errint_t disk_remove(const char *path); /* a missing path is no error */
errint_t disk_flush(const char *directory);
errint_t disk_flush_parent(const char *path);

/* A scan maps "" and each "/a/b" below a directory to a uint64_t: the inode number, or
 * DISK_DIRECTORY. -EXDEV: it has met a mount point. *ret is always set. */
#define DISK_DIRECTORY UINT64_MAX
errint_t disk_scan(const char *directory, GTree **ret);
errint_t disk_remove_all(const char *directory);
/* Repeats in `to`, with hard links, what has happened in `from` since the scan *base, and renews
 * the scan. NULL is the empty scan. What has changed in `to` as well stays. `scratch` is an unused
 * path on the same filesystem. */
errint_t disk_mirror(const char *from, const char *to, const char *scratch, GTree **base);
