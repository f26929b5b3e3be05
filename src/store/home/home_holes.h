/* home_holes.h (private to store): returns the database's free pages to a full filesystem, by
 * punching holes.
 *
 * VACUUM would need room for all the pages that are in use. This needs none. SQLite lists its free
 * pages in a chain of trunk pages ("The Freelist" in its file format). It neither reads nor
 * journals the listed ones, so no rollback has to write into a hole, and using one again can only
 * fail as growing the file can. */
#pragma once

#include "store/disk.h"

/* Only after a commit that has succeeded. Returns the bytes of all holes, also of those that were
 * there. If the list is inconsistent, it does nothing, and a scrub reports that. */
uint64_t home_punch_free_pages(struct disk_file *f);
