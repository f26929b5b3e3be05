/* fuzz_pattern_file.c: a file of patterns. It is refused in one printable line, or gives lines that
 * read the same when Windows saves them. */
#include "common/pattern_file.h"

#include <string.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
        g_autoptr(GString) saved = g_string_new(nullptr);
        g_auto(GStrv) lines = nullptr;
        g_auto(GStrv) again = nullptr;

        if (size == 0)
                return 0;
        const struct cli_problem p = pattern_file_split("file", (const char *)data, size, &lines);
        if (p.exit != 0) {
                POST(!lines && text_is_printable(p.text, strlen(p.text)));
                g_free(p.text);
                return 0;
        }
        for (char **line = lines; *line; line++) {
                POST(!strpbrk(*line, "\r\n"));
                POST(!pattern_invisible_mistake(*line) || pattern_mistake(*line, PATTERN_RULE));
                g_string_append_printf(saved, "\xef\xbb\xbf%s\r\n", *line);
        }
        POST(pattern_file_split("file", saved->str, saved->len, &again).exit == 0);
        POST(g_strv_equal((const char *const *)lines, (const char *const *)again));
        return 0;
}
