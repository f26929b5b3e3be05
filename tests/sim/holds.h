/* holds.h: locks as clients see them, and the checkers that judge them from outside: by what clients were answered, not by the product's table.
 *
 * A client has a lock from the answer that says so until it asks to give it up, until its daemon dies, or until an epoch begins without its
 * node (which may not know that yet). In that time nobody else may be told that he has it. */
#pragma once

#include "node.h"

enum hold_kind { HOLD_FLOCK, HOLD_RANGE, HOLD_LEASE };
struct hold {
        struct node *x;
        unsigned client;
        enum hold_kind kind;
        bool write, valid;
        uint64_t ino;        /* of a file */
        unsigned name;       /* of a lease */
        uint64_t start, end; /* inclusive; of a range */
        uint64_t token, ttl_ms, asked_ms, until_ms; /* of a lease: asked at that time, held until then by its node's clock, with a margin for others' */
        uint64_t owner;      /* of a flock, in the table */
        bool released, overtaken; /* in its node's history: it has left the table; and somebody else may have had the lock since */
        uint64_t must_see;   /* of the file, when the lock was granted */
};

struct holds *holds_new(void);
void holds_free(struct holds *h);
struct hold *holds_granted(struct sim *s, const struct hold *want);
void holds_kept(struct hold *h, uint64_t asked_ms); /* a lease: asked at that time of its node's clock */
void holds_given_up(struct hold *h); /* the client asks for that now, or knows that it is gone */
void holds_node_died(struct node *x);
void holds_epoch(struct node *x); /* x is primary in a new epoch */
bool holds_valid(const struct sim *s, const struct hold *h);
/* A file's content, read and written by who holds its flock: reads see the last write. */
void holds_read(struct sim *s, struct hold *h, uint64_t value);
/* The holder writes this value. Where it is applied, the table must have the lock, and nobody else may have had it in between. */
void holds_writing(struct sim *s, const struct hold *h, uint64_t value);
void holds_review(struct node *x, bool replaced); /* x has applied an operation, or taken over a state */
void holds_applied(struct node *x, uint64_t value, const struct op_origin *origin);
void holds_wrote(struct sim *s, const struct hold *h, int error);
void holds_final(struct sim *s); /* at rest: nothing is held or waited for, by the living or the dead */
