/* image.h: the whole state at one position as one stream of bytes: what `coterie backup` keeps and what `coterie dump` is made from. The objects are
 * those of state transfer (transfer.h), so there is one encoding of a state. Pure, one thread per object.
 *
 *   stream: frames; a frame: u32 length, then one piece: kind u8, id varint, total varint, offset varint, bytes (varint length, then so many)
 *   order:  BEGIN, then for each inode in order of number INODE and, if it has content, CONTENT; CLUSTERLOG; SESSIONS ends the
 *           stream
 *
 * The digest in BEGIN covers everything that comes behind it. */
#pragma once

#include "core/state.h"

#define IMAGE_FRAME_MAX (96u * 1024u)

/* Giving: copies everything but content, which is shared. That is O(inodes), so it is done in portions of `bytes`, and the state may change
 * between them: begin, copy while that returns true, prepare while that does, finish. The image is of the state that the last image_copy
 * saw. The caller holds the state's lock for the calls that are given the state or its tree, and for no others. */
struct image;
struct image *image_begin(const struct state *s);
bool image_copy(struct image *i, const struct state *s, uint64_t adopted, uint64_t bytes);
void image_note(struct image *i, const struct tree *t, const struct change_set *changes); /* right after each operation, while it is copied */
bool image_prepare(struct image *i, uint64_t bytes);
errint_t image_finish(struct image *i);
void image_free(struct image *i);
DEFINE_FREEP(image_free, struct image)
struct image_info {
        unsigned feature_level;
        struct position pos;
        struct hash128 digest;
        uint64_t inodes, bytes; /* about so many in the stream */
        uint64_t holes;         /* the part of bytes that image_skip_holes saves */
};
void image_info(const struct image *i, struct image_info *ret);
void image_skip_holes(struct image *i); /* from now on, pieces of CONTENT leave gaps for holes */
void image_skip_files(struct image *i); /* before the first image_read: regular files have no CONTENT */
const struct blob *image_content(const struct image *i, uint64_t ino); /* NULL: empty, or no such inode */
/* Appends whole frames until e holds `enough` bytes or the stream ends; e->len stays what it was: the end was given before. */
errint_t image_read(struct image *i, struct enc *e, size_t enough);

/* Frames for bytes that follow the image and are no part of its state. They make an object that is never completed, so a reader that
 * does not ask for them passes over them. n is not 0. */
void image_encode_appendix(struct enc *e, const uint8_t *p, size_t n);

/* Taking: any series of bytes; then a state with the digest that the stream promised, or -EBADMSG with a line in fault. */
struct image_builder;
struct image_builder *image_builder_new(void);
void image_builder_free(struct image_builder *b);
DEFINE_FREEP(image_builder_free, struct image_builder)
void image_builder_skip_files(struct image_builder *b); /* for a stream after image_skip_files: they get a blob_stand_in */
errint_t image_builder_add(struct image_builder *b, const void *p, size_t n);
const uint8_t *image_builder_appendix(const struct image_builder *b, size_t *ret_len); /* after the last bytes; NULL: there is none */
/* ret: not initialised; the caller's to free. */
errint_t image_builder_end(struct image_builder *b, struct state *ret, uint64_t *ret_adopted, char *fault, size_t fault_size);
