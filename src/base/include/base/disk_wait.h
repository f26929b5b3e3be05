/* disk_wait.h: how long this process has been waiting for the disk that holds its database.
 *
 * Every call to that disk stands in a block that begins with DISK_WAIT(), as do writes to the log
 * file. Blocks may nest. Any thread may call; nothing here locks or blocks. */
#pragma once

#include "base/base.h"

#define DISK_WAIT()                                                                                \
        CLEANUP(disk_wait_end) __attribute__((unused)) const unsigned disk_wait_ = disk_wait_begin()

unsigned disk_wait_begin(void);
void disk_wait_end(const unsigned *slot);

/* For how long the oldest call has been in progress; 0 if there is none. */
uint64_t disk_wait_oldest_ms(void);
/* The time so far during which at least one call was in progress. It never decreases. */
uint64_t disk_wait_total_ms(void);

/* Marks the calling thread as one that must go on while the disk stalls. The engine then does not
 * borrow it. */
void disk_wait_avoid(bool on);
bool disk_wait_is_avoided(void);
