/* fuzz_temp_names.c: the setting temp_names. Input: a list of patterns, a newline, a file name.
 *
 * Checked: a list is refused with a reason or stored as it is; its patterns make up the whole
 * list; it matches exactly if one of them does; the name for a clash is a valid name. */
#include "base/temp_match.h"
#include "core/settings.h"
#include "core/temp_names.h"

#include <fcntl.h>
#include <glib.h>
#include <string.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void check_list(const char *list, const char *name) {
        const struct temp_creation c = {name, O_WRONLY | O_EXCL, "sed", 1};
        g_autoptr(GString) joined = g_string_new(NULL);
        char pattern[LIMIT_NAME + 1];
        bool any = false;

        for (const char *rest = list; temp_names_next(&rest, pattern);) {
                POST(!temp_names_fault(pattern, strlen(pattern)));
                g_string_append_printf(joined, "%s%s", joined->len > 0 ? "," : "", pattern);
                any = any || temp_is_listed(pattern, name) || temp_is_common(pattern, &c);
        }
        POST(strcmp(joined->str, list) == 0);
        POST((temp_is_listed(list, name) || temp_is_common(list, &c)) == any);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
        const char *text = (const char *)data, *end = size ? memchr(text, '\n', size) : NULL;
        char buffer[LIMIT_NAME + 1];
        struct settings s;

        if (!end)
                return -1;
        size_t len = (size_t)(end - text);
        g_autofree char *name = g_strndup(end + 1, MIN_OF(size - len - 1, (size_t)LIMIT_NAME));
        settings_default(&s);
        errint_t r = settings_set(&s, "temp_names", strlen("temp_names"), text, len);
        POST((r == 0) == !temp_names_fault(text, len));
        POST(strlen(s.temp_names) == (r == 0 ? len : 0));
        check_list(s.temp_names, name);
        if (op_name_valid(name, strlen(name))) {
                struct op_name aside = temp_names_aside((struct op_name){name, strlen(name)},
                                                        UINT64_MAX >> len % 64, buffer);
                POST(op_name_valid(aside.text, aside.len) && strlen(buffer) == aside.len);
        }
        return 0;
}
