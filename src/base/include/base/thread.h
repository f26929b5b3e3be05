/* thread.h: starts every thread of every program. Any thread may call. */
#pragma once

#include "base/base.h"

#include <pthread.h>

/* The thread has an alternate stack and the caller's signal mask. `name` is a literal of at most 15
 * bytes, or NULL to keep the caller's name. If ret is NULL, the thread is detached. */
errint_t thread_start(const char *name, void *(*run)(void *arg), void *arg, pthread_t *ret);

/* Gives the calling thread a stack for signal handlers, so that a stack overflow leaves a trace.
 * Does nothing without memory, or if the thread has such a stack already (a sanitizer's). */
void altstack_set(void);
