/* examples.c: see examples.h. */
#include "examples.h"

#include "base/base.h"

#include <glib.h>
#include <string.h>

#define ADAPTER "coterie-adapter"
#define REFUSAL "upgrade_coterie_on_this_node = yes\n"

static const struct {
        const char *name, *text;
} old_examples[] = {
#include "service_examples_0_4.h"
};

static const char *const commands[] = {"check", "standby", "reload", "health"};

static char **old_lines(const char *name) {
        for (size_t i = 0; i < ARRAY_LEN(old_examples); i++)
                if (strcmp(old_examples[i].name, name) == 0)
                        return g_strsplit(old_examples[i].text, "\n", -1);
        return g_new0(char *, 1);
}

static bool has_key(const char *line, const char *key) {
        line += strspn(line, " \t");
        return g_str_has_prefix(line, key) && line[strlen(key)] &&
               strchr(" \t=", line[strlen(key)]);
}

/* The place of the line with that key, or of the final NULL. */
static char **find(char **lines, const char *key) {
        while (*lines && !has_key(*lines, key))
                lines++;
        return lines;
}

static void translate(char **lines, char **from, char **to) {
        for (size_t i = 0; i < ARRAY_LEN(commands); i++) {
                char **line = find(lines, commands[i]);
                const char *replacement = *find(to, commands[i]);
                if (!*line || !replacement || g_strcmp0(*line, *find(from, commands[i])) != 0)
                        continue;
                g_free(*line);
                *line = g_strdup(replacement);
        }
}

char *examples_update(const char *name, const char *example, const char *text) {
        g_auto(GStrv) lines = g_strsplit(text, "\n", -1), old = old_lines(name);
        g_auto(GStrv) current = g_strsplit(example, "\n", -1);
        const char *reload = *find(old, "reload");

        if (!reload || g_strcmp0(*find(lines, "reload"), reload) != 0)
                return NULL;
        translate(lines, old, current);
        return g_strjoinv("\n", lines);
}

char *examples_for_0_4(const char *name, const char *example, const char *text) {
        g_auto(GStrv) lines = g_strsplit(text, "\n", -1), old = old_lines(name);
        g_auto(GStrv) current = g_strsplit(example, "\n", -1);
        bool needs_adapter = false;

        translate(lines, current, old);
        for (size_t i = 0; i < ARRAY_LEN(commands); i++)
                needs_adapter |= strstr(*find(lines, commands[i]) ?: "", ADAPTER) != NULL;
        g_autofree char *joined = g_strjoinv("\n", lines);
        return g_strconcat(needs_adapter ? REFUSAL : "", joined, NULL);
}
