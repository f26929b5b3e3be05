/* scrub_private.h (private to store): what verifying and repairing share, and what the rest of the
 * store calls of them. */
#pragma once

#include "store/scrub.h"

#include <pthread.h>

struct erasure_draft;
struct sqlite_store;

struct scrub_state {
        struct store_memory_access memory;
        struct file_watch *watch; /* NULL: none */
        pthread_mutex_t checking; /* held by store_check_files, before home_lock */
        pthread_mutex_t erasing;  /* held while erasing; between `checking` and home_lock */
        bool repairing; /* of the thread that flushes: the files are not at their names yet */
        bool committed; /* likewise: the new database may be at its name, and the watch is old */
        bool staged; /* likewise: the store has the new files, and the disk was full after that */
        struct erasure_draft *draft;   /* of whoever does the database's work; NULL: none */
        char damage[STORE_DAMAGE_MAX]; /* protected by the store's lock */
};
void scrub_state_free(struct scrub_state *x);
void erasure_draft_free(struct erasure_draft *d);

/* Remembers the first damage; the store is in trouble from then on. Takes the store's lock. */
void store_set_damaged(struct sqlite_store *s, const char *format, ...)
        __attribute__((format(printf, 2, 3)));
/* -ESTALE: the store is damaged. Cheap unless another process has touched a file. Call it without
 * locks, and not during a repair by another thread. */
errint_t store_check_files(struct sqlite_store *s);
/* The store has closed a file itself, which is no reason to verify it. */
void store_ignore_close(struct sqlite_store *s);
/* Turn it off while SQLite reconnects: after a rollback it removes the journal, and makes another.
 */
void store_watch_journal(struct sqlite_store *s, bool on);
/* Has the ballast made again if it was removed or truncated. */
void store_check_ballast(struct sqlite_store *s);
/* The files with the id in s->meta are at their names. */
void store_note_id(struct sqlite_store *s);
