/* snapshot.h: the tree of one backup, read from its chunks. Names and inodes are in memory; content
 * is read on demand. What a bad chunk held is left out, and all the rest can be used. */
#pragma once

#include "repl/image_parts.h"
#include "repo/backups.h"

#define SNAPSHOT_LOST "lost+found" /* at the top: holds what has lost its name, as "#INODE" */

struct snapshot_inode {
        struct image_inode image;
        uint64_t content_at, content_len; /* in the content section */
        struct dec ranges;                /* of a file with holes */
};

/* One name. The root is the first, and a directory precedes all that is below it. */
struct snapshot_path {
        size_t parent; /* its place in the list */
        const char *name;
        size_t len;
        uint64_t ino;                       /* 0: SNAPSHOT_LOST */
        const struct snapshot_inode *inode; /* NULL: it was in a bad chunk */
        bool is_directory;
};

struct snapshot;
errint_t snapshot_load(struct chunks *c, const struct backup *b, struct snapshot **ret);
void snapshot_free(struct snapshot *s);
DEFINE_FREEP(snapshot_free, struct snapshot)

/* The names and inodes of an image that is not saved, to compare a backup with. Give the image to a
 * splitter with snapshot_visitor and the snapshot, and then finish it. It has no content. */
struct snapshot *snapshot_begin_unsaved(struct chunks *c);
extern const struct image_visitor snapshot_visitor;
errint_t snapshot_finish_unsaved(struct snapshot *s);

const struct index *snapshot_index(const struct snapshot *s);
bool snapshot_has_all_metadata(const struct snapshot *s);

size_t snapshot_paths(const struct snapshot *s);
const struct snapshot_path *snapshot_path(const struct snapshot *s, size_t i);
char *snapshot_path_text(const struct snapshot *s, size_t i); /* "/a/b"; g_free it */
/* The place of a path that begins at the top of the tree. -ENOENT. */
errint_t snapshot_find(const struct snapshot *s, const char *text, size_t *ret);
/* Sorts places (size_t): directories first and as they were, then the rest by inode number. */
void snapshot_sort_for_reading(const struct snapshot *s, GArray *places);
/* The chunks that a path is made from. For a directory, those that may hold its entries too. */
void snapshot_each_chunk(const struct snapshot *s, size_t i,
                         void (*fn)(void *ctx, const struct repo_id *id), void *ctx);

/* Gives the data in order, without holes. -ENODATA, without a line: a chunk is bad. Reading inodes
 * in order of their numbers reads each chunk once. */
typedef errint_t (*snapshot_data_fn)(void *ctx, uint64_t offset, const void *p, size_t n);
errint_t snapshot_read(struct snapshot *s, const struct snapshot_inode *inode, snapshot_data_fn fn,
                       void *ctx);
/* The content as one blob, or NULL if it is empty. -ENODATA as above. */
errint_t snapshot_read_blob(struct snapshot *s, const struct snapshot_inode *inode,
                            struct blob **ret);
/* As in repo/node_config.h; empty if the backup has none. -ENODATA as above. */
errint_t snapshot_read_config(struct snapshot *s, GPtrArray **ret);
/* The whole state, checked against its digest. -ENODATA as above. */
errint_t snapshot_to_state(struct snapshot *s, struct state *ret, uint64_t *ret_adopted);
