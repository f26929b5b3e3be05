/* readers.h (private to store): keeps a commit from tearing what sqlite3 is reading.
 *
 * A `.dump` exits with 0 whether it was locked out or torn, so the store must do neither. Just
 * before a transaction first changes the database, one of these happens:
 *
 * - Nobody has the file open. Whoever opens it now waits until the pages are written.
 * - Somebody is reading, and the transaction can wait. It fails with -EBUSY.
 * - Somebody is reading, and it cannot. The store copies the file, renames the copy over it, and
 *   goes on there. The reader keeps the old file. Both have the same bytes, so the journal fits
 *   whichever of them a power cut leaves.
 * - The same, but the disk has no room for a copy. The store warns, and writes in place.
 *
 * A connection that stays open never looks at the name again. So between its transactions, the old
 * file gets the pages that have changed in the new one.
 *
 * All of this is under home_lock. */
#pragma once

#include "base/base.h"

#include <glib.h>

struct disk_file;
struct sqlite_store;

/* Begins as zeros. */
struct readers {
        GArray *left;          /* the old files that somebody may still have open */
        _Atomic bool has_left; /* any thread may read it */
        bool name_unflushed;   /* a copy has just been renamed */
};
void readers_done(struct readers *readers); /* the old files refuse all further transactions */

void readers_guard(struct sqlite_store *s); /* for each new s->home */
/* For a write that is no such transaction. 1: the store has gone on in a copy. 0: nobody is
 * reading, or no copy could be made. */
errint_t readers_leave(struct sqlite_store *s);
void readers_keep(struct readers *readers, struct disk_file *old); /* takes a replaced database */
/* After a checkpoint or a refresh. An old file that is being read is left to whole_tend_old_files.
 */
void readers_update(struct sqlite_store *s);
