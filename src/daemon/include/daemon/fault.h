/* fault.h: why startup failed: one line for the user, and the exit code.
 *
 * Used by the startup code on the main thread. The caller owns the struct. */
#pragma once

#include "config/options.h"

struct fault {
        int exit;
        char text[2 * OPTION_TEXT_MAX + 512]; /* room for two paths */
};

/* Fills in f and returns error. */
errint_t fault_set(struct fault *f, int exit, errint_t error, const char *fmt, ...)
        __attribute__((format(printf, 4, 5)));
