/* fault.c: see daemon/fault.h. */
#include "daemon/fault.h"

#include <stdarg.h>
#include <stdio.h>

errint_t fault_set(struct fault *f, int exit, errint_t error, const char *fmt, ...) {
        va_list ap;

        f->exit = exit;
        va_start(ap, fmt);
        (void)vsnprintf(f->text, sizeof(f->text), fmt, ap);
        va_end(ap);
        return error;
}
