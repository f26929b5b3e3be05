/* state.h: the whole replicated state of a node and the one way to move it on: tree, request results, locks, position, history.
 *
 * state_apply is what replication runs on delivery and what the store runs at replay: the same operations from the same state give the
 * same state, on every node. Pure; the caller locks as for tree.h. */
#pragma once

#include "core/lineage.h"
#include "core/lock.h"
#include "core/sessions.h"
#include "core/tree.h"

struct position {
        uint64_t epoch; /* of the operation; 0: nothing yet */
        uint64_t seq;   /* of the last applied operation, counted from 1 without gaps over all epochs */
};
static inline int position_cmp(struct position a, struct position b) {
        return a.epoch != b.epoch ? (a.epoch < b.epoch ? -1 : 1) : a.seq == b.seq ? 0 : a.seq < b.seq ? -1 : 1;
}

struct state {
        struct tree *tree;
        struct sessions *sessions;
        struct locks *locks;
        struct position pos;
        struct hash128 history; /* chained over every applied head and the CRC-32C of its payload */
        struct lineage lineage; /* not in the digest */
        /* That CRC, of the operation at `crc_seq`: megabytes are summed once. Not part of the state. */
        uint64_t crc_seq;
        uint32_t payload_crc;
};
void state_init(struct state *s); /* an empty tree at position (0, 0) */
/* The same at a feature level. Each level begins a history of its own, so that no node replays a log from another beginning. */
void state_init_at_level(struct state *s, unsigned level);
void state_done(struct state *s);
unsigned state_feature_level(const struct state *s);
/* For a state that was loaded. If these bytes (n may be 0) are not the lineage of its history, a new one begins at its position. */
void state_restore_lineage(struct state *s, const void *p, size_t n);

/* Applies the operation that follows: position becomes (epoch, seq + 1), also when it is refused or already known. A request that the
 * sessions know gets its recorded result, changes nothing, and takes a position all the same. Errors as tree_apply: the state is
 * unchanged then and the node must not go on. */
errint_t state_apply(struct state *s, uint64_t epoch, const struct op *op, const void *head, size_t head_len, struct change_set *changes,
                     struct op_result *ret);
/* One link of the history chain: what state_apply puts in place of `before`. Lets a log be checked against a history without applying it. */
struct hash128 state_history_next(struct hash128 before, uint64_t epoch, const void *head, size_t head_len, const struct op_payload *payload);
/* The state without tree, position and history: results of requests, then locks if there are any. Appended to e; its own error. */
#define STATE_REST_MAX (SESSIONS_ENCODED_MAX + LOCKS_ENCODED_MAX)
errint_t state_rest_encode(const struct state *s, struct enc *e);
errint_t state_rest_decode(const void *p, size_t n, struct sessions **ret_sessions, struct locks **ret_locks); /* both the caller's; -EBADMSG */
/* What members compare: position, history, tree, sessions and locks in one value. */
struct hash128 state_digest(const struct state *s);
