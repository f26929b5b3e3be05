/* pairing.h (private to store): how database and log tell that the other is an older copy.
 *
 * Each start and each checkpoint is a new generation. The log's header announces it, and then the
 * database commits it. Each of the two also demands a generation of the other, but never one that
 * is not known to be on disk. So a power cut at any point leaves a valid pair, and the header's
 * write may fail.
 *
 * Did the announced commit happen? The header names the salts that it brings, and those are used
 * only afterwards, so a record under one of them proves it. Without such a record, the log still
 * holds what follows the generation before. This saves writing the header a second time.
 *
 * The content file needs no generation: the others have a checksum of all that they use of it.
 * Version 0.3.0 leaves both records as they are, but changes the database's salts.
 *
 *   u8 version (1), the fields of struct pairing as u64, u32 CRC-32C */
#pragma once

#include "base/base.h"

#define PAIRING_SIZE 45u

/* Zeros: there is no record. */
struct pairing {
        uint64_t generation; /* a count, then 24 random bits that tell copies of a tree apart */
        uint64_t demands;
        uint64_t seq, salt[2]; /* of the database; in the log, a salt that is not new is 0 */
};
void pairing_encode(const struct pairing *p, uint8_t out[PAIRING_SIZE]);
struct pairing pairing_decode(const void *p, size_t n); /* zeros for anything but a sound record */

/* Generations. Protected by the store's home_lock, as are the functions below. */
struct pairing_state {
        uint64_t newest;
        uint64_t log_written;
        uint64_t log_durable, database_durable;
};

struct sqlite_store;
struct home_meta;
/* Before replay. Returns the path of the file that is older than the other demands, or NULL. */
const char *pairing_load(struct sqlite_store *s);
/* Gives `meta` the next generation, and announces it. After the commit, set database_durable. */
void pairing_announce(struct sqlite_store *s, struct home_meta *meta);
void pairing_log_flushed(struct sqlite_store *s, struct home_meta *meta); /* optional, in between */
/* Optional, after the commit: a copy of the generation before no longer passes for a crash. */
void pairing_confirm(struct sqlite_store *s, const struct home_meta *meta);
