/* exchange.h: replaces all files of the database `db` by new ones, so that a power cut at any point
 * leaves the old files or the new ones (docs/internals/format.md).
 *
 * 1. exchange_begin removes what earlier attempts have left.
 * 2. The caller writes a database at exchange_staged_path.
 * 3. exchange_commit reads it back from the device, and commits with one rename. Until then the old
 *    files are untouched.
 * 4. exchange_finish moves the new files into place, the database last. If that is interrupted, the
 *    next opening completes it, and a reader finds the files with exchange_locate.
 *
 * One thread at a time. */
#pragma once

#include "store/scrub.h"

enum exchange_kind {
        EXCHANGE_REPAIR,  /* removes the old files */
        EXCHANGE_HEALING, /* keeps them in PATH-aside/latest */
        EXCHANGE_KINDS
};

errint_t exchange_begin(struct disk *disk, const char *db, enum exchange_kind kind);
char *exchange_staged_path(const char *db, enum exchange_kind kind); /* g_free it */
/* -EIO with ret->damage: the new files are not sound, or do not hold the expected state. With NULL
 * for that, the caller has read them back. */
errint_t exchange_commit(struct disk *disk, const char *db, enum exchange_kind kind,
                         const struct scrub_expectation *expected, struct scrub_findings *ret);
/* Completes a committed exchange, if there is one. With `lock`, -EBUSY if its daemon still runs. */
errint_t exchange_finish(struct disk *disk, const char *db, bool lock);
/* Removes the new files of exchanges that were not committed. */
void exchange_discard(struct disk *disk, const char *db);
/* Where the file PATH + suffix is until a committed exchange is complete. Free it. */
char *exchange_locate(struct disk *disk, const char *db, const char *suffix);

/* Whether a healing's database fits, counting what exchange_begin frees. True if unknown. */
bool exchange_healing_fits(struct disk *disk, const char *db, uint64_t log_size);

/* A repair leaves a mark from its beginning, as the old files may lack something. A healing leaves
 * one from its commit, so that it is reported even after a crash. */
bool exchange_is_marked(struct disk *disk, const char *db, enum exchange_kind kind);
errint_t exchange_unmark(struct disk *disk, const char *db, enum exchange_kind kind);
