/* tail.h (private to store): keeps a copy of the database fresh between checkpoints
 * (docs/internals/decisions/0040-config-db-alone.md).
 *
 * A refresh appends one frame to the tail, which is a few blobs in the database. The frame has the
 * rows that have changed since the previous frame or checkpoint, and is compressed with what came
 * before it as the prefix. It needs no journal, because the daemon has its log. The tail is loaded
 * only for a lone copy of the file, or if the log falls short of it (tail_ahead.h).
 *
 * Each checkpoint empties the tail in its transaction. copy_state.h says what follows a failure. */
#pragma once

#include "tail_frames.h"

struct sqlite_store;

/* Begins as zeros. It belongs to whoever runs a checkpoint or a refresh, of which there is one at a
 * time. Only `written` is read by others, under home_lock. */
struct tail {
        struct tail_written written;
        uint64_t next_ino; /* as the file has it, with its tail */
        struct enc prefix; /* for compressing the next frame, unless that is the first */
        struct tail_refresh {
                bool captured; /* else no frame can be written */
                bool anew;
                struct enc rows;
                uint64_t tick, seq, next_ino;
        } refresh; /* that is under way */
};
void tail_done(struct tail *t);

/* --- For checkpoints, under home_lock. */

/* True: writes do not need the running checkpoint, and the file is not stale. So it waits for a
 * reader, unless copies need it and the reader can keep the old file (files/readers.h). */
bool tail_yields_to_readers(struct sqlite_store *s);
bool tail_needs_checkpoint(struct sqlite_store *s); /* no frame can be added to the present ones */
/* In the transaction that commits `meta`. */
errint_t tail_empty(struct home *h, const struct home_meta *meta);
/* After that commit. Creates the tail if there is room, and clears what would pass for damage. */
void tail_renew(struct sqlite_store *s);
/* If the file is behind, a copy of it is refused from now on, until a refresh or a checkpoint. */
void tail_mark_if_stale(struct sqlite_store *s);

/* --- Reading (tail_read.c). Errors are those of tail_each_frame and of the disk. */

/* Adds the frames to a database that is open for reading, in memory, and moves `meta` on. */
errint_t tail_apply(struct home *h, struct home_meta *meta);
/* The sequence number that tail_apply would reach. -ENOENT: there is no tail. */
errint_t tail_position(struct home *h, const struct home_meta *meta, uint64_t *ret_seq);
/* The same, but 0 after an error. */
uint64_t tail_last_seq(struct home *h, const struct home_meta *meta);
/* True: a reader would find exactly so many frames. */
bool tail_has_frames(struct home *h, const struct home_meta *meta, unsigned n);
