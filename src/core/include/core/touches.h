/* touches.h: the names and inodes that were changed most recently, as part of a lineage.
 *
 * A ctime cannot tell a chmod of a directory from a new file in it, or a rename from either, and a
 * removed name has no ctime at all. This list can. It leaves out creations, and files that were
 * created in the current epoch, so temporary files cost nothing. Pure. */
#pragma once

#include "core/change.h"
#include "core/op.h"

#define TOUCHES_MAX         4096u
#define TOUCHES_ENCODED_MAX (32u + 18u * TOUCHES_MAX)

struct touch {
        uint64_t key, seq;
};

/* All zeros is an empty list. */
struct touches {
        struct touch *items; /* each key once, oldest first */
        size_t n;
        uint64_t dropped_seq; /* older ones, up to here, made room */
};
void touches_done(struct touches *t);

/* The name was added or removed. */
uint64_t touch_key_name(uint64_t parent, const char *name, size_t len);
/* The content, mode, owner or xattrs were set, or the times of anything but a directory. */
uint64_t touch_key_inode(uint64_t ino);

/* Inodes from first_ino on were created in the operation's epoch. */
void touches_record(struct touches *t, uint64_t seq, const struct op *op,
                    const struct change_set *changes, uint64_t first_ino);
bool touches_after(const struct touches *t, uint64_t key, uint64_t seq);

void touches_encode(const struct touches *t, struct enc *e);
/* Errors are in d. The caller frees ret either way. */
void touches_decode(struct dec *d, struct touches *ret);
