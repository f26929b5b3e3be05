/* message.c: see message.h. */
#include "message.h"

#include "command_line.h"

#include <glib.h>
#include <string.h>

static char *escaped(const char *text, size_t len) {
        char *out = g_malloc(4 * len + 1);

        (void)text_escape(text, len, out, 4 * len, &len); /* fits */
        out[len] = '\0';
        return out;
}

/* By single names, since a message may have a path in another form, or with a suffix. */
static void escape_names(GString *text, const char *word) {
        const char *value = word[0] == '-' ? strchr(word, '=') : NULL;
        g_auto(GStrv) names = g_strsplit(value ? value + 1 : word, "/", -1);

        for (char **name = names; *name; name++) {
                if (!strpbrk(*name, "\t\n"))
                        continue;
                g_autofree char *shown = escaped(*name, strlen(*name));
                (void)g_string_replace(text, *name, shown, 0);
        }
}

char *cli_message(const struct cli *cli, const char *text) {
        g_autofree char *completed = cli_complete_commands(cli, text);
        g_autoptr(GString) whole = g_string_new(completed);
        GString *out = g_string_new(NULL);

        for (char *const *word = cli->typed_words; word && *word; word++)
                escape_names(whole, *word);
        for (const char *at = whole->str; *at;) {
                const size_t len = strcspn(at, "\t\n"), spaces = strspn(at + len, "\t\n");
                g_autofree char *part = escaped(at, len);
                g_string_append(out, part);
                g_string_append_len(out, at + len, (gssize)spaces);
                at += len + spaces;
        }
        return g_string_free(out, FALSE);
}

json_t *json_escaped(const char *text) {
        g_autofree char *shown = escaped(text, strlen(text));

        return json_string(shown);
}

json_t *json_file_name(const char *name) {
        return json_string(name) ?: json_escaped(name);
}
