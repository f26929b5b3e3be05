/* hold.h: brings the traffic with the kernel to a halt for a restart. Private to src/fuse.
 *
 * Requests that can start an operation are held as the kernel sent them. Those that only read are
 * still answered. Requests that can wait for ever (locks, the change feed) are copied until they
 * are answered. A successor handles both kinds anew; the kernel matches replies by their number.
 *
 * A thread that is blocked in a notification would keep the process from executing another
 * program, so notifications are suspended, which succeeds only while none is in the kernel.
 *
 * A worker that handles a change may have to wait for the disk. So only some workers do that at a
 * time, and further changes are queued for them, while the other workers go on serving reads.
 *
 * Any thread may call. Under the object's lock, only the crash table's is taken. */
#pragma once

#include "base/codec.h"
#include "base/crash_table.h"

#include <glib.h>
#include <linux/fuse.h>
#include <sys/uio.h>

struct hold;
struct hold *hold_new(struct crash_table *table);
void hold_free(struct hold *h);

/* --- for workers and those who reply or notify */

bool hold_only_reads(const struct fuse_in_header *in);
enum hold_verdict { HOLD_HELD, HOLD_READS, HOLD_COUNTED };
/* Unless the request is held, call hold_leave after handling it. */
enum hold_verdict hold_admit(struct hold *h, const struct fuse_in_header *in);
void hold_leave(struct hold *h, enum hold_verdict verdict);
bool hold_is_on(const struct hold *h);
void hold_track(struct hold *h, const struct fuse_in_header *in);
void hold_answered(struct hold *h, uint64_t unique);
/* Writes a notification. Waits while they are suspended; -ENODEV after hold_end. */
errint_t hold_notify(struct hold *h, int fd, const struct iovec *iov, int n);
/* The same around any other call that waits in the mount. False after hold_end. */
bool hold_begin_notify(struct hold *h);
void hold_end_notify(struct hold *h);

/* False: `most` workers are handling changes, and one of them gets a copy of this request. Else
 * handle it, and then whatever hold_next_change copies to `buffer`, until that returns false. */
bool hold_begin_change(struct hold *h, const struct fuse_in_header *in, unsigned most);
bool hold_next_change(struct hold *h, void *buffer, struct fuse_in_header *crash_header);

/* --- for the thread that restarts */

void hold_set(struct hold *h, bool on);
void hold_pass_writes(struct hold *h); /* until the next hold_set */
struct held_request {
        GList link;
        struct crash_table *table;
        struct crash_record *record;
        size_t len;
        uint8_t bytes[] COUNTED_BY(len);
};
/* The held requests, oldest first. The caller owns the array, and frees it when they are handled.
 */
GPtrArray *hold_take(struct hold *h);
bool hold_is_handling(struct hold *h); /* a request of a kind that is held is being handled */
bool hold_is_notifying(struct hold *h);
bool hold_suspend_notify(struct hold *h); /* false: a notification is in the kernel */
void hold_resume_notify(struct hold *h);
void hold_end(struct hold *h);
bool hold_lost_notification(struct hold *h);

/* The waiting requests, then the held ones. Loading makes them all held. */
void hold_save(struct hold *h, struct enc *e);
void hold_load(struct hold *h, struct dec *d, size_t request_max);
