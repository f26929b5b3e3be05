/* mounted.h: reads and replaces the state of one path in the mounted tree.
 *
 * `root` is a descriptor of the mount and paths are "/a/b", of any depth. No function follows a
 * symlink or leaves the mount. Main thread only. */
#pragma once

#include "core/conflict_record.h"

#include <glib.h>

/* Whether `path` lies strictly below `directory`. */
bool path_is_below(const char *path, const char *directory);

/* Opens the parent with O_PATH; *ret_name points into path, or is "." for the root.
 * -ENOTDIR: a component is a symlink or a file; -EINVAL: not a path of the tree. */
errint_t mounted_parent(int root, const char *path, int *ret_fd, const char **ret_name);
/* The S_IFMT bits, or 0 if the path cannot be reached. */
uint32_t mounted_type(int root, const char *path);
/* A missing path reads as DISCARDED_REMOVAL. Free the result with conflict_item_done. */
errint_t mounted_read(int root, const char *path, struct discarded_item *ret);
errint_t mounted_read_at(int parent, const char *name, const char *path,
                         struct discarded_item *ret);

struct mounted_entry {
        uint64_t ino;
        bool is_directory;
        char name[];
};
errint_t mounted_list(int root, const char *path, GPtrArray **ret_entries);
/* The same on another filesystem, where a high inode number does not mean a virtual file. */
errint_t mounted_list_foreign(int root, const char *path, GPtrArray **ret_entries);
/* Walks the mount. Maps each inode number (uint64_t) to a GPtrArray of its paths. */
GHashTable *mounted_index(int root);

errint_t mounted_write_content(void *content, int fd); /* a blob, with its holes */

struct mounted_change {
        const struct discarded_item *item; /* an entry or a removal */
        const char *link_to;               /* make a hard link to this path if it has that state */
        const char *temporary;             /* a name to use beside the path */
        /* Must make this version durable elsewhere. After an error it stays in the tree. */
        errint_t (*keep)(void *ctx, const struct discarded_item *replaced);
        void *ctx;
};
/* Gives the path the item's state in one step; only the attributes of an existing directory
 * change one by one. -ENOTEMPTY: a directory with entries is in the way. */
errint_t mounted_put(int root, const struct mounted_change *change);
