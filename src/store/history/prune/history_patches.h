/* history_patches.h (private to store): joins consecutive patches of an inode. Pure. */
#pragma once

#include "base/codec.h"

#define PATCHES_JOIN_MAX (64 * KIB) /* of both together; the result is stored in its block */

/* Extends the malloc'ed patch, so that it also applies to the content that `newer` applies to.
 * False, with nothing changed: one of them is invalid. */
bool patches_join(uint8_t **older, uint64_t *older_len, const uint8_t *newer, size_t newer_len);
