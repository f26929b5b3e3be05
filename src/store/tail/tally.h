/* tally.h (private to store): makes the database differ from its copies as soon as the tree does.
 *
 * Between a change and its refresh, the newest copy would have the same bytes as the file. If the
 * daemon were killed then, and the copy written back, a start could not tell. So each change raises
 * the tally, a number in the first unused cell of the tail, before it is acknowledged. That is not
 * flushed, and the next frame overwrites the same page, so it adds nothing to what the disk gets.
 *
 * A record in the run directory says what the tally is. It is kept true across each write to the
 * database, or removed first. No failure here stops anything: a start then has no such evidence. */
#pragma once

#include "store/disk.h"
#include "tally_record.h"

#include <pthread.h>

struct sqlite_store;

struct tally {
        uint64_t
                changed_seq; /* of the last record that is not expendable; under the store's lock */

        pthread_mutex_t
                lock;   /* after home_lock; guards what follows, and the writes to both files */
        char *path;     /* nullptr: there is no run directory */
        bool inherited; /* the record of an earlier process may be there */
        struct disk_file *record_file; /* nullptr: this process has no record there */
        struct tally_record record;
        uint64_t counted_seq;
        struct tally_place {
                struct disk_file *database; /* borrowed; nullptr: suspended */
                uint64_t offset;            /* in that file */
                uint64_t generation, at, value;
        } place;
};
void tally_init(struct tally *t, const char *run_dir);
void tally_done(struct tally *t); /* the record stays */

/* Counts the changes since the last call. It never waits for home_lock. */
void tally_raise(struct sqlite_store *s);

/* --- Under home_lock. */

void tally_resume(struct sqlite_store *s); /* after a refresh or a checkpoint */
void tally_suspend(struct sqlite_store *s);
void tally_withdraw(struct sqlite_store *s); /* also removes the record: pages may move */
/* home_write_tail, with a record that is true at each moment. */
errint_t tally_write_tail(struct sqlite_store *s, const uint8_t *p, size_t n, size_t offset);

/* --- At a start. */

struct tally_findings {
        uint64_t tail_seq, log_seq; /* the last operations that these have */
        uint64_t changed_us;        /* the ctime of the database */
};
/* True: another program has written an older copy over the database. The tally is missing, and not
 * merely because the kernel has lost a page: the file was changed after the tally was written. */
bool tally_was_overwritten(struct sqlite_store *s, const struct tally_findings *found);
