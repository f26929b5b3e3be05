/* report_text.c: see report_text.h. */
#include "report_text.h"

#include "base/log.h"
#include "core/limits.h"

#include <string.h>

json_t *report_text(const char *s) {
        json_t *j = json_string(s);
        char quoted[4 * LIMIT_PATH + 8];
        return j ? j : json_string(log_quote(s, strlen(s), quoted, sizeof(quoted)));
}

char *report_dump(json_t *j) {
        char *out = json_dumps(j, JSON_INDENT(2));

        json_decref(j);
        POST(out != NULL);
        return out;
}
