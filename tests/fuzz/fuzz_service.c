/* fuzz_service.c: a service's definition. It is either complete, or has one line that says why. */
#include "rollout/definition.h"

#include "base/text.h"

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
        return 0;
}
