/* mounted.h: reads and replaces the states of paths in the mounted tree.
 *
 * `root` is a descriptor of the mount and paths are "/a/b", of any depth. No function follows a
 * symlink or enters another mount, unless that binds a path of the tree to itself.
 * Main thread only. */
#pragma once

#include "core/txn.h"
#include "repo/inode_writer.h"

#include <glib.h>

/* Whether `path` lies strictly below `directory`. */
bool path_is_below(const char *path, const char *directory);
/* "/", "/a" and "/a/b" for "/a/b/c"; none for "/". The array owns them. */
GPtrArray *path_directories_above(const char *path);
/* Cuts the path down to its directory. False: it is "/" already. */
bool path_go_up(char *path);
int path_compare(const void *a, const void *b, void *unused); /* txn_path_cmp for a GTree */

/* Opens the directory that the first `len` bytes of the path name, with O_PATH, in one call at any
 * depth. Returns a descriptor; -ENOENT; or -EAGAIN if only a walk name by name can tell, as for a
 * symlink or a mount on the way. */
int mounted_jump(int root, const char *path, size_t len);
/* Opens the parent with O_PATH; *ret_name points into path, or is "." for the root.
 * -ENOTDIR: a component is a symlink or a file; -EINVAL: not a path of the tree. */
errint_t mounted_parent(int root, const char *path, int *ret_fd, const char **ret_name);
/* The S_IFMT bits, or 0 if the path cannot be reached. */
uint32_t mounted_type(int root, const char *path);
/* A symlink that the daemon shows, but the tree does not hold, such as the profile's `local`. */
bool mounted_is_virtual_link(int root, const char *path);

/* Opens any file for reading without renewing its access time, which would cost a write. Unlike the
 * others, it follows symlinks. Returns a descriptor or -errno. */
int mounted_open_quietly(const char *path);

struct mounted_state {
        struct txn_node node; /* all zeros if the path does not exist */
        uint64_t ino;
        uint32_t nlink;
};
/* The result owns its xattrs and content; free them with mounted_state_done. */
errint_t mounted_read(int root, const char *path, struct mounted_state *ret);
errint_t mounted_read_at(int parent, const char *name, struct mounted_state *ret);
errint_t mounted_read_attributes(int fd, struct mounted_state *ret); /* all but the content */

/* Keeps the directory of the last path open, or remembers that it is missing. So a further entry
 * costs the same at any depth, but a rename of that directory goes unnoticed. Set only `root`. */
struct mounted_cursor {
        int root;
        char *directory; /* up to its slash; NULL: none */
        int fd;          /* or -errno */
};
void mounted_cursor_done(struct mounted_cursor *c); /* it can be used again */
/* As mounted_parent, but the descriptor is borrowed until the next call. */
errint_t mounted_cursor_parent(struct mounted_cursor *c, const char *path, int *ret_fd,
                               const char **ret_name);
errint_t mounted_cursor_read(struct mounted_cursor *c, const char *path, struct mounted_state *ret);

void mounted_state_done(struct mounted_state *s);
bool mounted_same(const struct txn_node *a, const struct txn_node *b); /* apart from the times */
struct attr mounted_attr(const struct txn_node *node);

struct mounted_entry {
        uint64_t ino;
        bool is_directory;
        const char *name; /* points into path */
        size_t path_size;
        char path[] COUNTED_BY(path_size);
};
errint_t mounted_list(int root, const char *path, GPtrArray **ret_entries);

/* A breadth-first walk, in which the caller chooses the directories to enter. */
struct mounted_walk {
        int root;
        bool sorted;  /* each directory by name */
        bool foreign; /* another filesystem, where a high inode number is no virtual file */
        GQueue todo;
        struct mounted_entry *current;
};
void mounted_walk_add(struct mounted_walk *w, const char *path); /* the entry has only its path */
errint_t mounted_walk_enter(struct mounted_walk *w, const char *directory); /* adds its entries */
/* NULL at the end. The entry is valid until the next call. */
const struct mounted_entry *mounted_walk_next(struct mounted_walk *w);
void mounted_walk_done(struct mounted_walk *w);
/* Walks the mount. Maps each inode number (uint64_t) to a GPtrArray of its paths. */
GHashTable *mounted_index(int root);

/* What the inode writer needs to make the node. Borrows both arguments. */
struct inode_spec mounted_spec(const struct txn_node *node, char target[LIMIT_PATH + 1]);

struct mounted_change {
        const char *path;
        struct txn_node node;  /* a mode of 0 removes the path */
        bool unshared;         /* the path must not remain one of several hard links */
        const char *link_to;   /* make a hard link to this path if it has that state */
        const char *temporary; /* a name to use beside the path */
        /* Must make this version durable elsewhere. After an error it stays in the tree. */
        errint_t (*keep)(void *ctx, const char *path, const struct mounted_state *replaced);
        void *ctx;
};
/* Gives the path the node's state in one step; only the attributes of an existing directory
 * change one by one. -ENOTEMPTY: a directory with entries is in the way. */
errint_t mounted_put(int root, const struct mounted_change *change);
