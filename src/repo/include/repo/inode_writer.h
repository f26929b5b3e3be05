/* inode_writer.h: creates an inode on any filesystem, with its content and attributes.
 *
 * The inode starts out private. Then come content, owner, xattrs, times, access ACL and mode, in
 * that order: writing and chown clear set-user-ID and capabilities, and the mode would open the
 * file to its group before the ACL restricts it.
 *
 * Others may write in the directory meanwhile. So everything goes through descriptors, no symlink
 * is followed, and a name that is used again must still lead to the same inode. If it does not, the
 * error is INODE_REPLACED. Any thread. */
#pragma once

#include "base/resolve.h"
#include "core/attr.h"

#define INODE_REPLACED (-EREMCHG)

/* The mode of a directory that is being filled, by which the next run knows to finish it. The
 * sticky bit has no effect on a private directory, so few others set it there. */
#define INODE_UNFINISHED 01700u
bool inode_is_unfinished(mode_t mode); /* also for a private file with that bit */
/* Whether it is a name under which `load` or `repo restore` builds an inode. */
bool inode_is_temporary(const char *name);

/* An inode as it was seen. The owner counts, because numbers are reused. */
struct inode_id {
        uint64_t ino;
        uid_t uid;
};
#define INODE_ANY  ((struct inode_id){0})
#define INODE_NONE ((struct inode_id){.ino = UINT64_MAX, .uid = (uid_t) - 1})

enum inode_step { INODE_OWNER, INODE_XATTR, INODE_MODE, INODE_TIMES };

struct inode_spec {
        struct attr attr;      /* mode, owner, rdev, and times, whose nsec may be UTIME_OMIT */
        const uint8_t *xattrs; /* name and value in turn, each by enc_bytes */
        size_t xattrs_len;
        const char *target;                  /* of a symlink */
        errint_t (*fill)(void *ctx, int fd); /* writes a regular file's content */
        bool sticky;                         /* until it is finished, for inode_is_unfinished */
        bool inherit_acls; /* a new inode keeps what its directory's default ACL gives it */
        /* If set, an existing inode loses its other xattrs, except those with this prefix. */
        const char *keep_only;
        /* An attribute was refused: returns 0 to go on. If NULL, the first refusal is the result.
         * xattr is the name, for INODE_XATTR. */
        errint_t (*refused)(void *ctx, enum inode_step step, const char *xattr, errint_t error);
        void *ctx;
};

errint_t inode_fill_from_blob(void *content, int fd); /* a `fill` that keeps the holes */
/* Leaves nothing behind after a failure. A directory stays private, so that it can be filled: give
 * it its attributes with inode_update. */
errint_t inode_create(int dir, const char *name, const struct inode_spec *s, struct inode_id *ret);
/* Gives an existing inode the attributes, but not the content. */
errint_t inode_update(int dir, const char *name, struct inode_id id, const struct inode_spec *s);
/* Prepares an existing directory for being filled. If it admits users whom its attributes will keep
 * out, it gets them now. If that is not allowed and another user owns it: -EPERM. */
errint_t inode_reuse_directory(int dir, const char *name, const struct inode_spec *s,
                               bool may_update, struct inode_id *ret);
errint_t inode_link(int from_dir, const char *from, struct inode_id id, int dir, const char *name);

struct inode_replacement {
        bool exclusive; /* -EEXIST instead of replacing */
        bool any_type;  /* a directory may replace a file, or the reverse, in two steps */
        /* If set, the names are exchanged, and this sees the old inode before it is removed. An
         * error puts it back. */
        errint_t (*displaced)(void *ctx, int dir, const char *name);
        void *ctx;
};
/* Gives an inode that was created or linked under a temporary name its final one in the same
 * directory. The temporary name is removed, also after a failure. */
errint_t inode_install(int dir, const char *temporary, const char *name,
                       struct inode_replacement how);
errint_t inode_remove(int dir, const char *name); /* also an empty directory */

bool inode_has_entries(int dir); /* false if it cannot be read */
/* Returns a descriptor, or -errno. */
int inode_open(int dir, const char *name, int flags, struct inode_id id);
/* Opens a directory as resolve_open_guarded does. What is missing of the path is created, and
 * private. */
errint_t inode_open_path(const char *path, struct resolve_guard guard, int *ret_fd,
                         bool *ret_created, char why[RESOLVE_WHY]);

const char *inode_step_text(enum inode_step step); /* such as "set the owner" */
const char *inode_strerror(errint_t error);
/* A path for the calls that refuse an O_PATH descriptor. */
const char *fd_path(int fd, char buf[32]);
