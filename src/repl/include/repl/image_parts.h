/* image_parts.h: an image (image.h) taken apart into inodes, directory entries and content, and
 * put together again. For programs that store these separately. Pure, one thread per object. */
#pragma once

#include "repl/image.h"

/* The record of an inode (docs/internals/protocol.md) without its directory entries. */
struct image_inode {
        struct attr attr;
        const uint8_t *xattrs; /* pairs of name and value, each as enc_bytes writes it */
        size_t xattrs_len;
        struct hash128 digest; /* of the content; zero if the type has none */
        const uint8_t *record;
        size_t record_len;
};
/* The result points into p. -EBADMSG. */
errint_t image_inode_decode(const uint8_t *p, size_t n, struct image_inode *ret);

struct image_entry {
        uint64_t parent, cookie, ino;
        const char *name; /* not terminated */
        size_t len;
};

/* Called in the order of the image. An error ends the splitting. */
struct image_visitor {
        /* Whole frames that precede the inodes (trailing: follow them), to be kept as they are. */
        errint_t (*frames)(void *ctx, bool trailing, const void *p, size_t n);
        errint_t (*inode)(void *ctx, const struct image_inode *inode);
        /* These two belong to the last inode. Gaps in the content are holes. */
        errint_t (*entry)(void *ctx, const struct image_entry *entry);
        errint_t (*content)(void *ctx, uint64_t offset, const void *p, size_t n);
};

struct image_splitter;
struct image_splitter *image_splitter_new(const struct image_visitor *visitor, void *ctx);
void image_splitter_free(struct image_splitter *s);
DEFINE_FREEP(image_splitter_free, struct image_splitter)
errint_t image_splitter_add(struct image_splitter *s, const void *p, size_t n); /* -EBADMSG */
errint_t image_splitter_end(const struct image_splitter *s); /* -EBADMSG: it was cut short */

/* The way back, in the same order. The other frames go to image_builder_add. */
errint_t image_join_inode(struct image_builder *b, const struct image_inode *inode,
                          const struct image_entry *entries, size_t n_entries);
/* Content that ends in a hole needs a last call with offset == size and n == 0. */
errint_t image_join_content(struct image_builder *b, const struct image_inode *inode,
                            uint64_t offset, const void *p, size_t n);
