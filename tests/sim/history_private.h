/* history_private.h: what history.c, history_reads.c and history_final.c share. */
#pragma once

#include "history.h"

struct history {
        GHashTable *records; /* hash -> record */
        GPtrArray *all;
        GHashTable *values;      /* register value -> record */
        GHashTable *acked;       /* ino -> highest acknowledged seq of its writes */
        struct record *frontier; /* the highest acknowledged */
        struct record *shared;   /* with witnesses: the highest that was acknowledged without needing them */
        GHashTable *conflicts;   /* request "node/incarnation/number" kept as a conflict record on some node */
        GHashTable *submitted;   /* request -> hash of its bytes, as its node gave them */
        GHashTable *refused;     /* requests that were answered with "it did not happen" */
        uint64_t epoch;          /* the highest that has begun anywhere */
};
struct record *history_ancestor(struct record *r, uint64_t seq); /* the one with that seq in the history that led to r */
char *history_request_key(const struct op_origin *o);           /* g_free */

static inline bool history_is_change(const struct record *r) {
        return r->changed && r->kind != OP_LOG;
}
