/* trouble.h (private to engine): what the engine does when the store fails or has no room.
 *
 * The first failed call stops stepping, which the machine's deadlines show to the other members. A
 * rescue checkpoint then writes everything from memory to the database.
 *
 * - If that succeeds, the jobs that had failed are run again, and stepping resumes.
 * - If it fails for lack of room, it is tried again until there is some.
 * - If it fails otherwise, the store is damaged, and a repair follows (engine/scrub.h).
 * - A store that cannot be repaired has failed. The machine is told, and the node stays read-only.
 *
 * Stepping also stops while both halves of the log are full, and during an exclusive job. If it
 * is a full disk that stops it, calls end: with ENOSPC if they have not begun, and otherwise after
 * ENGINE_ROOM_WAIT_MS.
 *
 * The runner alone calls these functions, except for engine_retry. */
#pragma once

#include "engine/engine.h"

#define ENGINE_ROOM_WAIT_MS 10000u /* two commits of ZFS, which frees space only with those */

struct store_job;

/* Begins as zeros. The runner's own, except for retry_at. */
struct trouble {
        struct store_job *failed_jobs; /* are run again when the trouble is over */
        bool log_full;                 /* both halves */
        bool no_room; /* a rescue found the disk full: the next one comes with retry_at */
        bool no_room_told;
        uint64_t stands_since_ms; /* when engine.waits_for_room last rose */
        bool pauses;       /* a checkpoint found it full: until retry_at, only waiters begin one */
        uint64_t retry_at; /* in ms; 0: none; protected by the engine's lock */
};

/* Sets engine.stalled from all reasons to stop stepping. */
void engine_update_stall(struct engine *e);
/* Between steps: begins a rescue that is due, and notices whether the log is full. */
void engine_check_stall(struct engine *e);

void engine_trouble(struct engine *e, errint_t error, const char *what); /* a call has failed */
void engine_end_trouble(struct engine *e);
void engine_disk_full(struct engine *e); /* a checkpoint has found no room */
void engine_retry_later(struct engine *e);
void engine_retry(struct engine *e); /* the engine's thread: retry_at is over */
void engine_failed(struct engine *e, errint_t error);
