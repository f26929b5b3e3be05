/* verify.h: reads and checks a set of chunks, in the order that the disk serves faster. Bad chunks
 * are left in chunks_fault. */
#pragma once

#include "repo/chunk_set.h"

enum verify_order { VERIFY_INDEX, VERIFY_INODE, VERIFY_AUTO };

struct verify_options {
        enum verify_order order;
        uint64_t (*now_ns)(void *ctx);                        /* for VERIFY_AUTO */
        void (*reading)(void *ctx, const struct repo_id *id); /* may be NULL */
        void *ctx;
};

struct verify_result {
        enum verify_order order; /* the one that was used */
        uint64_t sampled;        /* chunks that were timed to choose it */
        uint64_t sort_bytes;     /* memory for sorting, with what qsort may allocate */
};

errint_t verify_chunks(struct chunks *c, const struct chunk_set *set,
                       const struct verify_options *options, struct verify_result *ret);
