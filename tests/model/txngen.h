/* txngen.h: random transactions that fit a tree, mostly: a part is meant to be refused. They stay
 * below the names a, b, c and e of the root. */
#pragma once

#include "core/tree.h"
#include "core/txn.h"

struct txngen {
        uint64_t (*below)(void *ctx, uint64_t n); /* a random number below n */
        void *ctx;
        bool anywhere; /* also at the root itself and below its other names */
        bool atimes;
};
/* Fills the builder, which the caller has initialised, and finishes it into op. */
void txngen_make(const struct txngen *g, const struct tree *t, struct txn_builder *b,
                 struct op *op);
