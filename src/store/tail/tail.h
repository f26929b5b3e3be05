/* tail.h (private to store): keeps a copy of the database fresh between checkpoints
 * (docs/internals/decisions/0040-config-db-alone.md).
 *
 * A refresh appends one frame to a blob in the database, the tail. The frame has the rows that have
 * changed since the previous frame or checkpoint, and is compressed with what came before it as
 * the prefix. It needs neither journal nor flush, because the daemon has its log. The tail is
 * loaded only for a lone copy of the file, or if the log falls short of it (tail_ahead.h).
 *
 * Each checkpoint erases the tail after its commit, and opens it for appending if the file is whole
 * then. Whatever goes wrong leaves the tail closed, so that a refresh takes a checkpoint. */
#pragma once

#include "home/home.h"

struct sqlite_store;

/* Zeros are a closed tail. The fields are protected by the store's lock, and belong to whoever runs
 * a checkpoint or a refresh, of which there is one at a time. */
struct tail {
        bool open;         /* the file lacks only what the dirty set marks as recent */
        uint64_t next_ino; /* as the file has it, with its tail */
        unsigned frames;
        size_t used;
        struct enc prefix; /* for compressing the next frame */
        /* Of the refresh that is under way: */
        struct enc rows;
        uint64_t tick;
};
void tail_done(struct tail *t);

/* After a checkpoint, under home_lock. `whole`: the file has every content. */
void tail_renew(struct sqlite_store *s, bool whole);
/* Adds the frames to a database that is open for reading, in memory, and moves `meta` on.
 * Errors are those of tail_each_frame and of the disk. */
errint_t tail_apply(struct home *h, struct home_meta *meta);
/* The sequence number that tail_apply would reach; 0 without frames, or if they cannot be read. */
uint64_t tail_last_seq(struct home *h, const struct home_meta *meta);
