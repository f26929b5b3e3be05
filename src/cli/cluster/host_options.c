/* host_options.c: see host_options.h. */
#include "host_options.h"

#include "base/keyfile.h"
#include "config/conf_rollout.h"
#include "config/options.h"

#include <glib.h>
#include <string.h>

static bool is_option(const char *name, const char *option) {
        return options_find(name) == options_find(option);
}

/* Comments out the assignments that must go. Returns whether one of `port` remains. `port` is NULL
 * if direct_port is left alone. */
static bool copy_lines(char *text, size_t len, const char *port, GString *into) {
        FILE *f = fmemopen(text, len, "r");
        bool has_port = false;
        struct keyfile k;

        POST(f != NULL);
        for (keyfile_begin(&k, f); !k.ended;) {
                char reason[KEYFILE_REASON];
                const char *name = NULL;
                const char *value = NULL;
                long start = ftell(f);
                if (keyfile_line(&k, &name, &value, reason) == 0 && name) {
                        const bool is_port = port && is_option(name, "direct_port");
                        if (is_port && strcmp(value, port) == 0)
                                has_port = true;
                        else if (is_port || is_option(name, "standalone"))
                                g_string_append_c(into, '#');
                }
                g_string_append_len(into, text + start, ftell(f) - start);
        }
        (void)fclose(f); /* only read */
        return has_port;
}

static void append_option(GString *text, const char *name, const char *value) {
        if (!g_str_has_suffix(text->str, "\n"))
                g_string_append_c(text, '\n');
        g_string_append_printf(text, "%s = %s\n", name, value);
}

char *host_options_write(const struct host_settings *settings) {
        g_autofree char *port = nullptr;
        g_autofree char *text = nullptr;
        g_autoptr(GError) error = nullptr;
        size_t len = 0;

        if (!g_file_get_contents(config_installed(), &text, &len, &error))
                return g_strdup(error->message);
        if (settings->direct_port != 0 || settings->closes_port)
                port = g_strdup_printf("%u", settings->direct_port);
        g_autoptr(GString) edited = g_string_new(nullptr);
        if (!copy_lines(text, len, port, edited) && settings->direct_port != 0)
                append_option(edited, "direct_port", port);
        if (settings->control_group)
                append_option(edited, "control_group", settings->control_group);
        return replace_keeping_old(config_installed(), edited->str, edited->len, 0644);
}
