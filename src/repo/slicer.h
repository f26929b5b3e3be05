/* slicer.h: avoids writing a whole chunk of content or inodes for a small change. Private to repo.
 *
 * The cutter offers each chunk that it has cut. If the repository lacks it, but the previous backup
 * has most of its bytes, the index gets slices of that backup's chunks in its place, and only the
 * other bytes are written, together with those of other such chunks, as a *pack*. A slice names a
 * chunk and never another backup, so there are no chains, and a pack is a chunk like any other.
 *
 * Two bounds hold for every backup, however many came before it:
 * - One chunk becomes at most 32 slices. If it needs more, it is written whole again.
 * - The backup uses at least two thirds of each chunk that it names. That is known only at the end;
 *   then the slices of the other chunks are copied into packs, so that prune can remove those. */
#pragma once

#include "previous.h"

/* A run of bytes of one inode. offset: in SECTION_CONTENT, where it begins in the inode's data; in
 * SECTION_INODES, where that data begins in the content. */
struct slicer_run {
        uint64_t ino, offset;
        size_t len;
};

struct slicer;
/* Appends struct index_chunk to `list`, where they are complete after slicer_finish. */
struct slicer *slicer_new(struct chunks *c, struct previous *previous, enum index_section section,
                          GArray *list);
void slicer_free(struct slicer *s);
/* runs: what the bytes consist of. If not *ret_taken, the caller must put the chunk. */
errint_t slicer_offer(struct slicer *s, const struct repo_id *id, const uint8_t *p, size_t n,
                      const GArray *runs, bool *ret_taken);
errint_t slicer_finish(struct slicer *s);
