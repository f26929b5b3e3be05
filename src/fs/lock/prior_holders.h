/* prior_holders.h: processes that held a lock or lease when an earlier daemon ended.
 *
 * Each has a lost grant (grants.h), and so is fenced, until it exits or closes the lock's
 * descriptor. If the mount was taken over, that descriptor is a lost handle, whose release arrives
 * here. A descriptor of an earlier mount, or a lease's connection, is closed without a word to this
 * daemon. The backend is asked about those before the process is refused, and by
 * fs_review_fenced.
 *
 * Private to fs. Any thread, with no lock held. */
#pragma once

#include "grants.h"

/* Ends the fences that no longer apply, among those that cover the caller; NULL: among all. */
void prior_holders_review(struct fs *fs, const struct ancestry *caller);
void prior_holders_released(const struct handle *h);
/* Forgets those that have exited. Else a process that gets the same id would be fenced. */
void prior_holders_tick(struct fs *fs, uint64_t now_ms);
