/* crash.h: what a daemon leaves behind that dies of a fault, an abort or a failed assertion: `trace.txt` in the run directory, with what
 * it died of and the trace ring: mode 0600, at most some 600 KB, the one before as `trace.txt.1`. Then the signal takes its course, with
 * a core if the system wants one.
 *
 * The handler does nothing that is not async-signal-safe and runs on a stack of its own (base/thread.h). The first thread that crashes
 * writes; others wait for the end that it brings. */
#pragma once

#include "base/trace.h"

#define CRASH_FILE "trace.txt"

struct crash_config {
        const char *directory;   /* the file's */
        struct trace_ring *trace; /* until crash_forget */
        void (*told)(int signal); /* first of all, from the handler; or NULL */
};
/* Once, before there are other threads. Where somebody else (a sanitizer) handles a signal, it is left alone. */
void crash_watch(const struct crash_config *config);
void crash_forget(void); /* the ring goes away; signals take their course without a file */
