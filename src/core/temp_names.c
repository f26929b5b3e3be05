/* temp_names.c: see core/temp_names.h. */
#include "core/temp_names.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

/* The index of the bracket that closes the one at `at`, or len. */
static size_t bracket_end(const char *p, size_t len, size_t at) {
        at++;
        if (at < len && (p[at] == '!' || p[at] == '^'))
                at++;
        if (at < len && p[at] == ']')
                at++;
        while (at < len && p[at] != ']')
                at++;
        return at;
}

static const char *pattern_fault(const char *p, size_t len) {
        bool specific = false;

        if (len == 0)
                return "a pattern is empty; remove the extra comma";
        if (p[0] == ' ' || p[len - 1] == ' ')
                return "a pattern starts or ends with a space; separate patterns with commas only";
        if (memchr(p, '/', len))
                return "a pattern contains a slash; patterns match file names, not paths";
        for (size_t i = 0; i < len; i++) {
                specific = specific || (p[i] != '*' && p[i] != '?');
                char c = p[i];
                i = c == '\\' ? i + 1 : c == '[' ? bracket_end(p, len, i) : i;
                if (i == len && c == '\\')
                        return "a pattern ends with a backslash; remove or double it";
                if (i == len)
                        return "a bracket is not closed; close it, or put a backslash before it";
        }
        return specific ? NULL : "a pattern has only wildcards; add a prefix or a suffix";
}

const char *temp_names_fault(const char *text, size_t len) {
        if (len > LIMIT_NAME)
                return "the list is longer than 255 bytes; use fewer patterns";
        for (size_t i = 0; i < len; i++)
                if (text[i] < ' ' || text[i] > '~')
                        return "only printable ASCII is allowed; match other characters with *";
        for (size_t at = 0; len > 0 && at <= len;) {
                const char *comma = memchr(text + at, ',', len - at);
                size_t n = comma ? (size_t)(comma - text) - at : len - at;
                const char *fault = pattern_fault(text + at, n);
                if (fault)
                        return fault;
                at += n + 1;
        }
        return NULL;
}

bool temp_names_next(const char **list, char ret[LIMIT_NAME + 1]) {
        const char *comma = strchr(*list, ',');
        size_t n = comma ? (size_t)(comma - *list) : strlen(*list);

        PRE(n <= LIMIT_NAME);
        memcpy(ret, *list, n);
        ret[n] = '\0';
        *list += n + (comma != NULL);
        return n > 0;
}

struct op_name temp_names_aside(struct op_name name, uint64_t ino, char buffer[LIMIT_NAME + 1]) {
        char suffix[32];
        size_t extra = (size_t)snprintf(suffix, sizeof(suffix), ".conflict-%" PRIu64, ino);
        size_t kept = MIN_OF(name.len, LIMIT_NAME - extra);

        memcpy(buffer, name.text, kept);
        memcpy(buffer + kept, suffix, extra + 1);
        return (struct op_name){buffer, kept + extra};
}
