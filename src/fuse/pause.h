/* pause.h: brings the traffic with the kernel to a halt for a restart. Private to src/fuse.
 *
 * Requests that can start an operation are held as the kernel sent them. Those that only read are
 * still answered. Requests that can wait for ever (locks, the change feed) are copied until they
 * are answered. A successor handles both kinds anew; the kernel matches replies by their number.
 *
 * A thread that is blocked in a notification would keep the process from executing another
 * program, so notifications pass a gate that closes only while none is in the kernel.
 *
 * Any thread may call. The object's lock is a leaf. */
#pragma once

#include "base/codec.h"

#include <glib.h>
#include <linux/fuse.h>
#include <sys/uio.h>

struct pause;
struct pause *pause_new(void);
void pause_free(struct pause *p);

/* --- for workers and those who reply or notify */

enum pause_verdict { PAUSE_HELD, PAUSE_READS, PAUSE_COUNTED };
/* Unless the request is held, call pause_leave after handling it. */
enum pause_verdict pause_admit(struct pause *p, const struct fuse_in_header *in);
void pause_leave(struct pause *p, enum pause_verdict verdict);
void pause_track(struct pause *p, const struct fuse_in_header *in);
void pause_answered(struct pause *p, uint64_t unique);
/* Writes a notification. Waits while the gate is closed; -ENODEV after pause_end. */
errint_t pause_notify(struct pause *p, int fd, const struct iovec *iov, int n);

/* --- for the thread that restarts */

void pause_hold(struct pause *p, bool on);
/* The held requests as GBytes, oldest first. The caller owns the array. */
GPtrArray *pause_take(struct pause *p);
bool pause_is_handling(struct pause *p); /* a request of a kind that is held is being handled */
bool pause_is_notifying(struct pause *p);
bool pause_close_gate(struct pause *p); /* false: a notification is in the kernel */
void pause_open_gate(struct pause *p);
void pause_end(struct pause *p);
bool pause_lost_notification(struct pause *p);

/* The waiting requests, then the held ones. Loading makes them all held. */
void pause_save(struct pause *p, struct enc *e);
void pause_load(struct pause *p, struct dec *d, size_t request_max);
