/* reader_thread.h: runs the commands of the control group's members, one at a time, so that a long
 * one keeps no command of root waiting. It has no queue: the server hands over the next call when
 * the thread is idle. Only the server's thread starts calls; any thread may ask and wait. */
#pragma once

#include "ctl/server.h"

struct reader_thread;

/* The thread starts with the first call. `wake` is a borrowed waker, woken after each call. */
struct reader_thread *reader_thread_new(int wake);
void reader_thread_free(struct reader_thread *t); /* waits for a running call; NULL is fine */
/* The thread must be idle. After an error, the call is still the caller's. */
errint_t reader_thread_run(struct reader_thread *t, void (*run)(struct ctl_call *c),
                           struct ctl_call *call);
bool reader_thread_is_idle(struct reader_thread *t);
void reader_thread_wait(struct reader_thread *t); /* until it is idle */
