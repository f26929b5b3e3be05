/* op_traits.h: what each kind of operation is and what it refers to, in one table. A new kind
 * needs a row in op_traits.c.
 *
 * Pure; any layer and any thread may call. The table is static, and returned names point into
 * the operation. */
#pragma once

#include "core/op.h"

enum op_trait {
        OP_HAS_PAYLOAD = 1 << 0,   /* carries file content */
        OP_EDITS_INODE = 1 << 1,   /* changes its first target and no name; works on orphans */
        OP_ALLOCATES_INO = 1 << 2, /* may take a new inode number (rename: for a whiteout) */
        OP_EDITS_LOCKS = 1 << 3,   /* applies to the lock table, not to the tree */
        OP_USES_BALLAST = 1 << 4,  /* is allowed on a full disk */
        OP_KEPT_IF_LOST = 1 << 5,  /* becomes a conflict record if its history is discarded */
        OP_SKIPS_KERNEL = 1 << 6,  /* does not come from a kernel, so its origin's must be told */
};

#define OP_TARGETS_MAX 2u

struct op_traits {
        const char *name;   /* appears in metrics and JSON, so it never changes */
        unsigned flags;     /* enum op_trait */
        unsigned level;     /* the feature level that it needs; 0: the first */
        unsigned head_bits; /* the bits that may be set in the second byte of the encoded head */
        unsigned n_paths;   /* how many leading targets a conflict record stores as paths */
        struct {
                size_t ino, name; /* offsets into struct op, or 0; read them with op_target */
        } targets[OP_TARGETS_MAX];
};

/* An inode, or with a name, an entry of the directory ino. */
struct op_target {
        uint64_t ino;
        const struct op_name *name;
};

/* An invalid kind is named "unknown" and has no traits. */
const struct op_traits *op_traits(enum op_kind kind);
bool op_kind_has(enum op_kind kind, enum op_trait trait);
/* Target i < OP_TARGETS_MAX of the operation; all zeros if it has fewer. */
struct op_target op_target(const struct op *op, unsigned i);
