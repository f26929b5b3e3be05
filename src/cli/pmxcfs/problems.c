/* problems.c: see problems.h. */
#include "problems.h"

#include "base/log.h"
#include "core/limits.h"

#include <stdarg.h>

void problem_add(struct problems *p, const char *path, size_t len, const char *format, ...) {
        char quoted[LIMIT_PATH], text[256];
        va_list args;

        if (p->count++ >= PROBLEMS_LISTED || !p->out)
                return;
        va_start(args, format);
        (void)vsnprintf(text, sizeof(text), format, args);
        va_end(args);
        (void)fprintf(p->out, "%s %s\n", log_quote(path, len, quoted, sizeof(quoted)), text);
}
