/* mounts.h: looks up mounts in /proc/self/mountinfo. A lookup never touches a mount point, so a
 * dead or hung FUSE mount cannot block it.
 *
 * Any thread may call, but not a signal handler. Each call reads the table again and keeps
 * neither memory nor descriptors, so nothing is shared with a forked child. Results are copies. */
#pragma once

#include "base/base.h"

#include <limits.h>

/* Strings that do not fit are truncated. */
struct mount_entry {
        dev_t device;
        char target[PATH_MAX];
        char root[PATH_MAX]; /* the path within the filesystem that is mounted at the target */
        char type[64];
        char source[256];
        char source_escaped[256]; /* for display: whitespace and backslashes in octal */
        char options[1024];       /* of the mount, comma-separated */
        char super[1024];         /* options of the filesystem */
};

/* A tree has the first type, except in the pmxcfs profile, whose type and source are those of
 * pmxcfs. That one is known by an option, whose value no read reaches and no other program gives.
 */
#define MOUNT_TREE_TYPE    "fuse.coterie"
#define MOUNT_PLAIN_TYPE   "fuse"
#define MOUNT_PLAIN_SOURCE "/dev/fuse"
#define MOUNT_PLAIN_OPTION "max_read=1048577"
bool mounts_is_tree(const struct mount_entry *m);

bool mounts_has_option(const char *options, const char *name); /* in such a list */

/* Each returns the last match, or -ENOENT if there is none or the table cannot be read. */

/* The topmost mount at path, which must already be canonical. */
errint_t mounts_find_path(const char *path, struct mount_entry *ret);
bool mounts_has_tree_at(const char *path); /* also below a later mount */
/* id is the STATX_MNT_ID of statx(2). */
errint_t mounts_find_id(uint64_t id, struct mount_entry *ret);
errint_t mounts_find_id_of(pid_t pid, uint64_t id, struct mount_entry *ret); /* in its table */
errint_t mounts_find_device(dev_t device, struct mount_entry *ret);
