/* fuzz_service.c: a service's definition. It is either complete, or has one line that says why.
 * The same bytes serve as the names in a report, and as patterns. */
#include "rollout/definition.h"

#include "base/pattern.h"
#include "base/text.h"
#include "rollout/differences.h"

#include <string.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
        g_autofree void *text = g_memdup2(data, size);
        FILE *f = size > 0 ? fmemopen(text, size, "r") : NULL;

        if (!f)
                return 0;
        struct definition *d = definition_parse("name", "name.conf", f);
        if (d->problem)
                POST(text_is_printable(d->problem, strlen(d->problem)));
        else
                POST(d->paths->len > 0 && d->reload && d->reload[0] && d->timeout_ms > 0);
        POST(d->paths->len <= SERVICE_PATHS_MAX);
        definition_free(d);
        (void)fclose(f);

        g_autofree char *string = g_strndup(text, size);
        size_t len = 0;
        FOR_LINES (line, string)
                len += line.len;
        POST(len == strlen(string));

        for (enum pattern_syntax syntax = 0; syntax <= PATTERN_RULE; syntax++)
                POST(!pattern_mistake(string, syntax) || strpbrk(string, " ,;|{\"'*\\") ||
                     !g_str_is_ascii(string) || !text_is_printable(string, strlen(string)));

        struct findings findings = {0};
        REPORT_SET(findings.names, string);
        g_autoptr(GArray) named = differences_named(&findings);
        FOR_DIFFERENCES (x, named)
                POST(x->kind < DIFFERENCE_FILE_KINDS && x->path && x->detail);
        return 0;
}
