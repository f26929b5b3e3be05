/* help.c: `coterie COMMAND --help`, wrapped to HELP_WIDTH. */
#include "cli.h"

#include "base/wrap.h"

#include <glib.h>
#include <string.h>

static void print_wrapped(const char *head, int head_len, const char *text) {
        size_t indent = wrap_columns(head, (size_t)head_len);
        cleanup_free char *wrapped = wrap_text(text, indent, HELP_WIDTH);

        (void)printf("%.*s%s\n", head_len, head, wrapped);
}

/* An option and its description, which continues under itself; or an example, which stays whole. */
static void print_indented(const char *line) {
        const char *start = line + strspn(line, " "), *gap = g_strrstr(start, "  ");
        const char *description = gap ? gap + 2 : start;

        if (g_str_has_prefix(start, "coterie "))
                (void)puts(line);
        else
                print_wrapped(line, (int)(description - line), description);
}

static bool is_prose(const char *line) {
        return line && line[0] && line[0] != ' ';
}

void cli_print_command_help(const struct cli_command *c) {
        g_autofree char *usage =
                g_strdup_printf("usage: coterie %s%s", c->name, c->arguments[0] ? " " : "");
        g_auto(GStrv) lines = g_strsplit(c->help, "\n", -1);
        g_autoptr(GString) paragraph = g_string_new("");

        print_wrapped(usage, (int)strlen(usage), c->arguments);
        (void)printf("%s\n\n", c->summary);
        for (char **line = lines; line[0] && (line[1] || line[0][0]); line++) {
                if (!is_prose(line[0])) {
                        print_indented(line[0]);
                        continue;
                }
                g_string_append_printf(paragraph, "%s%s", paragraph->len ? " " : "", line[0]);
                if (!is_prose(line[1])) {
                        print_wrapped("", 0, paragraph->str);
                        g_string_truncate(paragraph, 0);
                }
        }
}
