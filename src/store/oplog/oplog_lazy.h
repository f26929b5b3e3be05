/* oplog_lazy.h (private to store): lazy records, which wait in the run directory.
 *
 * While all pending records are lazy, a write_out leaves them pending, and copies their bytes to
 * the lazy file. That outlasts the process and costs the disk nothing. The next real write takes
 * all that is pending, as always, so the log stays a prefix; then the file is removed.
 *
 * Where replay finds no further record in the log, it looks at the same place in the lazy file.
 * The checksums are chained from the half's salt, so those records fit only behind the very ones
 * that they followed: not in an older copy, and not after another version has gone on without
 * them. The start makes them durable with the rest, and only then removes the file.
 *
 * What can fail:
 * - If the file cannot be written, the records go to the log.
 * - After a kill, the file may end in a part of a record. That one was not acknowledged.
 * - If the file is lost, the log ends early, which a member's watermark shows (repl/vouch.h).
 *
 *   "CoterieL", u32 version (1), 16 bytes database id, u64 offset in the log file,
 *   u32 CRC-32C of these; then the bytes that belong at that offset */
#pragma once

#include "oplog.h"

#define OPLOG_LAZY_HEADER 40u
#define OPLOG_LAZY_MAX    (1 * MIB) /* more than this never waits */

/* Protected by the log's `writing`. */
struct oplog_lazy {
        char *path; /* NULL: no record waits */
        uint8_t id[OPLOG_ID_SIZE];
        struct disk_file *file;
        bool exists; /* the file is this database's */
        bool warned; /* once: on a nearly full filesystem, failures come and go */
};

/* Under `writing`. True: all that is pending, up to *ret_seq, is in the lazy file. */
bool oplog_lazy_write(struct oplog *l, uint64_t *ret_seq);
/* Before replay. A missing file, or one of another database, is no error. */
errint_t oplog_lazy_load(struct oplog *l);
/* The log or the home has the records now. Under `writing`, or while no other call runs. */
void oplog_lazy_remove(struct oplog *l);
/* Leaves the file to the next start, unless nothing is pending. */
void oplog_lazy_close(struct oplog *l);
