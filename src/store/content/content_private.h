/* content_private.h: the content file's insides, shared by content.c (open, write, read, flush) and content_space.c (what is free, what is
 * reserved, growth). */
#pragma once

#include "content.h"
#include "content_share.h"
#include "base/hold.h"

struct content_stream_state {
        pthread_mutex_t lock;     /* guards `rest`, and is held while the stream writes */
        struct oplog_extent rest; /* of its last unit; length 0: sealed */
};

struct content {
        struct disk *disk;
        struct metrics *metrics;
        char *path;
        bool read_only;
        uint32_t sector;
        uint64_t extent_max; /* see disk_info */
        uint64_t keep_free;  /* see content_keep_free */
        struct disk_file *file; /* page cache */

        /* Lock order: flushing, a stream's lock, growing, lock. No disk call is made under `lock`. */
        struct content_stream_state streams[CONTENT_STREAMS];
        pthread_mutex_t growing;  /* one change of the file's size at a time */
        pthread_mutex_t flushing; /* one flush at a time */
        pthread_mutex_t lock;     /* guards everything below */
        struct disk_file *direct; /* opened at the first use; then fixed */
        bool direct_refused;
        uint8_t *bounce; /* of the last direct write: its pages are warm; NULL: lent, or none yet */
        bool dirty;
        struct content_map map;
        struct content_share share; /* over `map` */
        struct content_map holes; /* its free runs were returned to the filesystem; `map` has them as used. Changed under `growing` too */
        GArray *dead; /* of struct content_dead */
        uint64_t dead_bytes, reserved, home_seq;
        uint64_t fs_used_up_at; /* units that the file could have when it last grew; 0: not known */
        uint64_t bad_units; /* writing there failed: not used again while the file is open */
};
struct content_dead {
        uint64_t seq;
        struct oplog_extent extent;
};

static inline uint64_t content_units(uint64_t bytes) { return bytes / CONTENT_UNIT + (bytes % CONTENT_UNIT != 0); }
static inline void content_count(struct content *c, enum metric id, uint64_t n) {
        if (c->metrics)
                metric_add(c->metrics, id, n);
}

/* Through `direct`, or the page cache if that is NULL. A flush is due afterwards, also after an error. */
errint_t content_write_extents(struct content *c, struct disk_file *direct, const struct oplog_extent *e, size_t n, const void *p);
/* Takes whole units for `bytes`, growing the file if need be; ret is malloc'ed. -ENOSPC. */
errint_t content_allocate(struct content *c, uint64_t bytes, struct oplog_extent **ret, size_t *ret_n);
void content_give_back(struct content *c, const struct oplog_extent *e, size_t n, errint_t error); /* that writing them ended with */
