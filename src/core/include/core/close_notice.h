/* close_notice.h: how a node learns that a writer on another node has closed a file.
 *
 * The kernel reports the last close of a file only after close(2) has returned, so the operation
 * that carries the content cannot tell. A node with a watcher asks the writer's node, which answers
 * once the file is closed. Notices are not operations and may be lost; the question is repeated.
 *
 *   u8 closed (0 or 1) · u32 node · u64 ino · u64 seq
 *
 * Pure, any thread. */
#pragma once

#include "base/codec.h"

#define CLOSE_NOTICE_SIZE  21u
#define CLOSE_NOTICE_LEVEL 2u /* the feature level and protocol version that it needs */

struct close_notice {
        bool closed;   /* false: the question */
        uint32_t node; /* the writer's */
        uint64_t ino;
        uint64_t seq; /* it concerns the changes up to this one */
};

void close_notice_encode(const struct close_notice *notice, uint8_t out[CLOSE_NOTICE_SIZE]);
/* -EBADMSG. */
errint_t close_notice_decode(const void *p, size_t n, struct close_notice *ret);
