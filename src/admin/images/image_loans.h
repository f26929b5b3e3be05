/* image_loans.h: frozen images that `coterie dump` reads at the pace of its output. Private to
 * admin; the caller holds the lock of images.c.
 *
 * A pipe can stand still for hours. So a lent image is not in the way of the next backup, and does
 * not expire: it stays until the client ends it or dies. Its stream leaves out the content of
 * regular files, which the client asks for in the order of its archive:
 *
 *   image lend TOKEN                     after `image begin`; if refused, all stays as it was
 *   image files TOKEN OFFSET INO,INO...  in hexadecimal; the first file from OFFSET on
 *
 * The answer has pieces, as many as fit: varint inode, varint offset, bytes. Gaps are holes, and
 * the last piece of a file ends at its size. */
#pragma once

#include "repl/image.h"

struct image_loans;
struct image_loans *image_loans_new(void);
void image_loans_free(struct image_loans *l);

/* Takes the image if it succeeds. -EBUSY: too many. Else the process cannot be watched. */
errint_t image_loans_add(struct image_loans *l, struct image **image, uint64_t token, int32_t pid);
struct image *image_loans_find(const struct image_loans *l, uint64_t token); /* or NULL */
void image_loans_end(struct image_loans *l, uint64_t token);
/* Drops the images of dead clients. Returns whether any is left. */
bool image_loans_expire(struct image_loans *l);

/* Appends pieces until e holds `enough` bytes. -EINVAL: the words name no such files. */
errint_t image_loans_read(const struct image *image, const char *offset, const char *inodes,
                          struct enc *e, size_t enough);
