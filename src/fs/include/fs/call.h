/* call.h: the kernel's requests that open a file or change the tree, as data.
 *
 * The kernel has resolved the path and checked the permissions in its caches, which may be out of
 * date. fs_call waits until this node is up to date (call/admit.h), judges the request by the
 * present owner (call/permit.h), and then passes it to the function of fs.h that has its name.
 * Threads, replies and the lifetime of arguments are as described there. */
#pragma once

#include "fs/fs.h"

enum fs_call_kind {
        /* `ino` is the inode itself. */
        CALL_OPEN,
        CALL_SETATTR,
        CALL_SETXATTR,
        CALL_REMOVEXATTR,
        /* `ino` is a directory. */
        CALL_CREATE,
        CALL_TMPFILE,
        CALL_MKNOD,
        CALL_MKDIR,
        CALL_SYMLINK,
        CALL_LINK,
        CALL_UNLINK,
        CALL_RMDIR,
        CALL_RENAME,
};

struct fs_call {
        enum fs_call_kind kind;
        struct fs_caller caller;
        uint64_t ino;
        uint64_t other;     /* RENAME: the new directory; LINK: the inode that gets a name */
        const char *name;   /* in the directory, or of the extended attribute */
        const char *target; /* RENAME: the new name; SYMLINK: its content */
        const void *value;  /* SETXATTR; a write that waits in admit_later */
        size_t len;
        uint64_t offset; /* of that write */
        uint32_t mode, rdev;
        int flags;
        bool unchecked;            /* the kernel may have granted access by an old mode */
        bool kill_suid, kill_sgid; /* OPEN; SETXATTR */
        struct fs_set set;         /* SETATTR, as is: */
        uint64_t fh;
        bool has_quorum; /* set by admit_later */
};

void fs_call(struct fs *fs, const struct fs_call *call, struct fs_reply *r);
/* Thread `pid` is about to get ESTALE, for any request and reason. So it resolves its next path
 * from now on, and the kernel would not restart that call again. With no lock of fs held. */
void fs_call_restarted(struct fs *fs, int32_t pid);
