/* cutter.h: cuts one section of a backup into chunks at places that its content decides, so that
 * a change leaves the other chunks as they were. Private to repo. */
#pragma once

#include "previous.h"

struct cutter;
/* Appends a struct index_chunk to `list` for each chunk that it has put. With a previous backup,
 * content and inodes may become slices instead (slicer.h). */
struct cutter *cutter_new(struct chunks *c, struct previous *previous, enum index_section section,
                          GArray *list);
void cutter_free(struct cutter *c);

/* A section takes either plain bytes, which may be cut anywhere (content says whose
 * data they are, and where in it they begin) ... */
errint_t cutter_add_bytes(struct cutter *c, uint64_t ino, uint64_t offset, const void *p, size_t n);
/* ... or items, which stay whole. Whether a chunk ends after one depends on its key alone. If the
 * item begins a chunk, `first` and `offset` go into the index. */
struct cutter_item {
        const void *p;
        size_t len;
        uint64_t key, first, offset;
};
errint_t cutter_add_item(struct cutter *c, const struct cutter_item *item);
errint_t cutter_finish(struct cutter *c);
