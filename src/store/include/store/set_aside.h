/* set_aside.h: replaces the files of a damaged database by new ones, and keeps the old ones in the
 * directory PATH-aside.
 *
 *   new/       the new database while it is being written
 *   ready/     the same when it is complete; empty once it has been moved into place
 *   latest/    the files that were replaced last
 *   oldest/    those that were replaced first, once there are two sets; none between them are kept
 *   attempts   one byte for each recent attempt; its mtime is that of the last one
 *
 * Renaming new/ to ready/ commits. Until then the damaged files are untouched, and from then on
 * set_aside_finish completes the exchange, however often it is interrupted.
 *
 * One thread at a time. `db` is the path of the database. */
#pragma once

#include "store/files.h"

/* Attempts are counted until there has been none for this long. */
#define SET_ASIDE_MEMORY_S (24 * 3600)

struct set_aside_attempts {
        unsigned count;
        uint64_t age_s; /* of the last one; 0 if the clock is behind it */
};
struct set_aside_attempts set_aside_attempts(const char *db);
void set_aside_reset_attempts(const char *db); /* the disk has kept what it was given */

/* How many more bytes the filesystem needs for a second database; 0 if it fits or is unknown. */
uint64_t set_aside_missing_space(const char *db, uint64_t log_size);

/* Counts an attempt, durably, and makes room. *ret_path is where to create the new database;
 * g_free it. */
errint_t set_aside_begin(const char *db, char **ret_path);
void set_aside_abort(const char *db);
errint_t set_aside_commit(const char *db); /* the new database is closed and on disk */
/* Call before each opening of the database. Returns 1 if an exchange was committed and
 * set_aside_forget has not been called since, else 0 or an error. */
int set_aside_finish(const char *db);
void set_aside_forget(const char *db);

/* For a read-only store whose files were set aside: closes them and its history, which nobody may
 * use any more. Its faults stay valid, and it must still be closed. */
struct store;
void store_close_files(struct store *store);
