/* handle_record.h: a handle's record in the crash table (fs/crash.h).
 * Private to fs. Any thread, without fs->handles_lock. */
#pragma once

#include "base/crash_table.h"
#include "lock/grants.h"

/* Part of a handle. */
struct handle_record {
        struct crash_record *record;
        errint_t error;      /* of every request through a lost handle; set before any comes */
        bool may_be_opening; /* a lost writer whose O_TRUNC may be queued; under fs->handles_lock */
};

void handle_record_add(struct handle *h);
void handle_record_remove(struct handle *h);
/* Before its process is told that it has a lock, or has truncated a file that it appends to.
 * Either way the handle is lost in a crash. */
void handle_record_locked(struct handle *h);
/* Whether a truncation by this thread may be the second half of an open(O_TRUNC) that the crashed
 * daemon had answered. It must fail, since no write can follow. True once per handle. */
bool handle_record_take_opening(struct fs *fs, uint64_t ino, int32_t pid);
/* Whether the file may be mapped shared and writable through a lost handle. */
bool handle_record_has_lost_mapper(struct fs *fs, uint64_t ino);
/* After grants_unlocked. */
void handle_record_unlocked(struct handle *h, struct lock_id id);
