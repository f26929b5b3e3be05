/* extension.h: what an extension of the daemon adds to the request layer: restrictions, and
 * generated files and symlinks in the root directory. Those are listed after the stored entries,
 * hide stored entries of the same name, and are never cached by the kernel. Their functions are
 * called on any thread, with no lock held. */
#pragma once

#include "base/codec.h"
#include "core/attr.h"

struct fs;
struct op;

struct fs_root_file {
        const char *name;
        bool symlink;
        /* Sets the permission bits and the owner. Times are 0, and the size is the content's. */
        void (*attributes)(void *ctx, struct attr *a);
        /* Appends the content, or the target of the symlink. */
        errint_t (*read)(void *ctx, struct enc *e);
        /* Takes the bytes of one write(2). Not for symlinks. */
        errint_t (*write)(void *ctx, const void *p, size_t n);
};

/* The position in the list gives the inode number, which outlives a restart: only append. */
struct fs_root_files {
        const struct fs_root_file *list;
        size_t n;
        void *ctx;
};

/* From fs_backend.writable: only removals are allowed. Everything else fails with EACCES. */
#define FS_ONLY_REMOVALS (-EUCLEAN)

/* Like fs_writable, for removing a name or an extended attribute. */
errint_t fs_removable(struct fs *fs);
/* Why submitting that operation would fail with EACCES, and the remedy; or NULL. */
const char *fs_forbids(struct fs *fs, const struct op *op);
/* Like fs_writable, for one inode. Writes are gathered, so their operation would fail too late. */
errint_t fs_editable(struct fs *fs, uint64_t ino);
/* Why the extension refuses changes, and the remedy; "" if it does not. Call without locks. */
bool fs_restriction(struct fs *fs, char *buf, size_t size); /* true: a node runs another program */
/* Whether an absolute path in the tree is at or below one of fs_config.root_files. */
bool fs_path_is_root_file(const struct fs *fs, const char *path);
