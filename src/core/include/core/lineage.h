/* lineage.h: a summary of the changes in a history, from which two nodes can tell whether one has
 * everything that the other has, without their logs.
 *
 * A change is an operation that altered the tree or a setting. The lineage has one mark for each
 * daemon process and epoch in which that process made changes. That identifies a history: a process
 * takes part in an epoch number only once, all members begin the epoch with the same state, and
 * they apply each process's operations in order and without gaps.
 *
 * The lineage is derived from the operations and is not part of the digest, so nodes that keep none
 * can share a cluster with nodes that do. docs/internals/format.md has the encoding. Pure. */
#pragma once

#include "core/touches.h"

#define LINEAGE_MARKS_MAX   1024u
#define LINEAGE_ENCODED_MAX (64u + 84u * LINEAGE_MARKS_MAX + TOUCHES_ENCODED_MAX)

/* Names one change. A sequence of 0 means none. */
struct change_id {
        uint64_t epoch, seq;
        uint64_t incarnation, number; /* of the request */
};
void change_id_encode(const struct change_id *id, struct enc *e);
struct change_id change_id_decode(struct dec *d);

struct lineage_mark {
        struct change_id last;
        uint32_t node;
        uint64_t next_ino; /* of the tree after the last change */
        /* Each change stamps its time on the inodes that it touches, so these times find them. */
        uint64_t earliest_ns, latest_ns;
        uint64_t clock_step_back_ns; /* the most that a time was behind latest_ns + 1 */
        uint64_t unstamped; /* bit ino % 64: written through a mapping, which leaves no stamp */
        uint64_t first_ino; /* next_ino before the first change of its epoch */
};

/* All zeros is the lineage of an empty history. */
struct lineage {
        uint64_t base_epoch, base_seq; /* changes up to here may have no marks */
        struct hash128 base_history;   /* zero if unknown */
        struct lineage_mark *marks;    /* by ascending sequence */
        size_t n;
        struct touches touches;
};
void lineage_done(struct lineage *l);

/* Follows an operation that was applied at (epoch, seq). */
void lineage_record(struct lineage *l, uint64_t epoch, uint64_t seq, const struct op *op,
                    const struct change_set *changes, uint64_t next_ino);
struct change_id lineage_head(const struct lineage *l); /* the newest change that has a mark */
/* The mark of the same process and epoch, or NULL. */
const struct lineage_mark *lineage_find(const struct lineage *l, const struct change_id *id);

enum lineage_answer { LINEAGE_LACKS, LINEAGE_HAS, LINEAGE_UNKNOWN };
enum lineage_answer lineage_lookup(const struct lineage *l, const struct change_id *id);

uint64_t lineage_time_ns(struct timestamp t); /* clamped to the years 1970 to 2242 */
uint64_t lineage_unstamped(const struct op *op);

/* The stored form names the history that it describes. Decoding returns -ESTALE for another
 * history and -EBADMSG for bad input. */
void lineage_encode(const struct lineage *l, struct hash128 history, struct enc *e);
errint_t lineage_decode(const void *p, size_t n, struct hash128 history, struct lineage *ret);

/* The brief form has the newest marks only, and of those only what lineage_lookup needs. */
#define LINEAGE_BRIEF_MARKS 64u
void lineage_encode_brief(const struct lineage *l, struct enc *e);
errint_t lineage_decode_brief(struct dec *d, struct lineage *ret);
