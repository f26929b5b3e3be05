/* herald_backlog.h: the encoded form of queued changes, and a first-in, first-out list of them.
 *
 * An entry of the queue takes 600 bytes, an encoded one little more than its names. So the queue
 * keeps the bulk of what a node has missed here. The restart's hand-over has the same encoding.
 *
 * Private to the herald. The caller serializes the calls. */
#pragma once

#include "base/codec.h"
#include "core/limits.h"

#define HERALD_BACKLOG_BYTES (128 * MIB) /* a million new files with names of 100 bytes */

struct herald_entry;

/* All zeros is an empty one. */
struct herald_backlog {
        struct enc bytes;
        size_t begin, end; /* of the entries */
        size_t n;
        uint64_t queued_ms; /* of the newest entry; it stands for all */
};

void herald_entry_encode(const struct herald_entry *x, struct enc *e);
/* The caller's to free. NULL after an error, which is left in `d`. */
struct herald_entry *herald_entry_decode(struct dec *d);

bool herald_backlog_push(struct herald_backlog *b, const struct herald_entry *x); /* false: full */
struct herald_entry *herald_backlog_pop(struct herald_backlog *b); /* the caller's; NULL: empty */
void herald_backlog_encode(const struct herald_backlog *b, struct enc *e); /* its entries */
void herald_backlog_clear(struct herald_backlog *b);
