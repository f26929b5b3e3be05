/* examples.c: see examples.h. */
#include "examples.h"

#include "rollout/definition.h"

#include <glib.h>
#include <string.h>

#define ADAPTER "coterie-adapter"
#define REFUSAL "upgrade_coterie_on_this_node = yes\n"

static const struct {
        const char *name, *text;
} old_examples[] = {
#include "service_examples_0_4.h"
};

static const char *const commands[] = {"check", "standby", "reload", "health", NULL};

static const char *old_example(const char *name) {
        for (size_t i = 0; i < ARRAY_LEN(old_examples); i++)
                if (strcmp(old_examples[i].name, name) == 0)
                        return old_examples[i].text;
        return "";
}

static bool append_line_of(GString *text, const char *example, const char *key) {
        FOR_LINES (line, example)
                if (strcmp(line.key, key) == 0)
                        return g_string_append_len(text, line.text, (gssize)line.len);
        return false;
}

static char *translate(const char *old, const char *from, const char *to) {
        GString *text = g_string_new(NULL);

        FOR_LINES (line, old) {
                g_autofree char *usual = g_strv_contains(commands, line.key)
                                                 ? definition_value(from, line.key)
                                                 : NULL;
                if (g_strcmp0(line.value, usual) != 0 || !append_line_of(text, to, line.key))
                        g_string_append_len(text, line.text, (gssize)line.len);
        }
        return g_string_free(text, false);
}

char *examples_update(const char *name, const char *text) {
        g_autofree char *old = definition_value(old_example(name), "reload");
        g_autofree char *reload = definition_value(text, "reload");

        if (!old || g_strcmp0(reload, old) != 0)
                return NULL;
        return translate(text, old_example(name), definition_example(name));
}

char *examples_for_0_4(const char *name, const char *text) {
        g_autofree char *old = translate(text, definition_example(name), old_example(name));
        bool needs_adapter = false;

        FOR_LINES (line, old)
                needs_adapter |= g_strv_contains(commands, line.key) && strstr(line.value, ADAPTER);
        return g_strconcat(needs_adapter ? REFUSAL : "", old, NULL);
}
