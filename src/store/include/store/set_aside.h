/* set_aside.h: counts the attempts to set a damaged database aside (store/exchange.h). The file
 * PATH-aside/attempts has one byte for each recent attempt; its mtime is that of the last one.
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
void set_aside_reset_attempts(const char *db);    /* the disk has kept what it was given */
errint_t set_aside_count_attempt(const char *db); /* durably, after exchange_begin */

/* For a read-only store whose files were set aside: closes them and its history, which nobody may
 * use any more. Its faults stay valid, and it must still be closed. */
struct store;
void store_close_files(struct store *store);
