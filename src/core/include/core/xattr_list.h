/* xattr_list.h: reads the encoded extended attributes of an inode, as tree_xattrs_encode gives
 * them. Pure. */
#pragma once

#include "base/codec.h"
#include "core/limits.h"

/* It points into the encoded list. */
struct xattr {
        const uint8_t *start; /* of the encoded attribute */
        const char *name;
        size_t len;
        const uint8_t *value;
        size_t value_len;
};

/* False at the end of the list, or if it is malformed; d->err then tells which. */
bool xattr_next(struct dec *d, struct xattr *ret);
