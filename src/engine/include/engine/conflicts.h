/* conflicts.h: saves failed requests beside the database, and counts all conflict records.
 *
 * The engine's hooks add and write records; any thread may count them. The object owns a copy of
 * each record until it is on disk. */
#pragma once

#include "engine/engine.h"
#include "store/conflict_dir.h"

struct conflicts;
struct conflicts_count {
        uint64_t records, bytes;   /* open records on disk */
        uint64_t kept, kept_bytes; /* records that raise no alarm */
        uint64_t waiting;          /* records that are only in memory */
        bool unknown;              /* the directory could not be read */
};

struct conflicts *conflicts_new(const char *db);
void conflicts_free(struct conflicts *c);
/* Queues a record. Does no I/O, so it may be called under the state's lock. */
void conflicts_add(struct conflicts *c, const struct engine_conflict *lost);
/* Writes the queue durably, one thread at a time. Logs failures and keeps those records queued. */
void conflicts_write(struct conflicts *c);
void conflicts_count(struct conflicts *c, struct conflicts_count *ret);
