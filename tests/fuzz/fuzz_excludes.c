/* fuzz_excludes.c: the patterns of `apply --exclude`. Input: a pattern, a newline and a path.
 * An anchor or a trailing slash only ever narrows a pattern, and a plain path matches itself. */
#include "write/excludes.h"

#include <glib.h>
#include <string.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
        g_autofree char *pattern = g_strndup((const char *)data, MIN_OF(size, 1024));
        char *path = pattern ? strchr(pattern, '\n') : NULL;

        if (!path)
                return 0;
        *path++ = '\0';
        const bool matches = excludes_match(pattern, path, true);
        if (excludes_mistake(pattern) || pattern[0] == '/' || g_str_has_suffix(pattern, "/"))
                return 0;
        g_autofree char *anchored = g_strconcat("/", pattern, NULL);
        g_autofree char *directory = g_strconcat(pattern, "/", NULL);
        POST(matches || !excludes_match(anchored, path, true));
        POST(excludes_match(directory, path, true) == matches);
        POST(!excludes_match(directory, path, false));
        POST(strpbrk(pattern, "*?[") || excludes_match(anchored, pattern, false));
        return 0;
}
