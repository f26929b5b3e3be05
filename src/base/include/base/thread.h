/* thread.h: starts every thread of every program. Any thread may call. */
#pragma once

#include "base/base.h"

#include <pthread.h>

/* The thread has an alternate stack, and leaves signals to the main thread. `name` is a literal of
 * at most 15 bytes, or NULL to keep the caller's name. If ret is NULL, the thread is detached. */
errint_t thread_start(const char *name, void *(*run)(void *arg), void *arg, pthread_t *ret);

/* A thread that polls `wake` among its descriptors, and returns once `ending` is set. Only the
 * owner starts and pauses it. */
struct thread_loop {
        int wake; /* a waker, which the owner opens and closes */
        _Atomic bool ending;
        bool running;
        pthread_t thread;
};
/* Each does nothing if the loop is in that state already. Pausing waits for the thread's end. */
errint_t thread_loop_start(struct thread_loop *l, const char *name, void *(*run)(void *),
                           void *arg);
void thread_loop_pause(struct thread_loop *l);

/* Gives the calling thread a stack for signal handlers, so that a stack overflow leaves a trace.
 * Does nothing without memory, or if the thread has such a stack already (a sanitizer's). */
void altstack_set(void);
