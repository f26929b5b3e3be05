/* put_entry.h: the entry with which `put` and `edit` replace one file. The daemon works out what
 * the file keeps, so the entry also holds on a node that is behind. Main thread only. */
#pragma once

#include "review.h"

/* Replaces a file's content. A new file gets the caller's ids and umask. Add path and content. */
struct txn_entry put_entry_new(void);
/* Tells the review about it. Refuses a file that another user has left in a sticky, world-writable
 * directory, and makes the entry fail if one appears there. */
struct cli_problem put_entry_review(struct review *review, struct txn_entry *e);
/* A default ACL may let those write whom the umask lets read. Call it just before sending. */
struct cli_problem put_entry_inherit(const struct review *review, struct txn_entry *e);
