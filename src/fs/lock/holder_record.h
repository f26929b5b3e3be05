/* holder_record.h: what the next daemon finds of one grant if this one crashes (prior_holders.h).
 *
 * Each range of the grant has a slot of fs_backend.record_holder. This module remembers what the
 * slots hold, and writes only those that change.
 *
 * Private to fs. The caller holds fs->handles_lock. */
#pragma once

#include "ancestry.h"
#include "ranges.h"

struct holder_record {
        GArray *slots;
};

void holder_record_init(struct holder_record *h);
void holder_record_done(struct holder_record *h); /* the slots keep their contents */

/* Makes the slots describe the grant; no ranges frees them. `ino` is as in struct fs_holder. */
void holder_record_update(struct holder_record *h, struct fs *fs, uint64_t ino, bool flock,
                          struct grantees who, const GArray *ranges);
