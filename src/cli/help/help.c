/* help.c: `coterie --help` and `coterie COMMAND --help`, from the tables, wrapped to HELP_WIDTH. */
#include "commands.h"

#include "base/wrap.h"

struct row {
        char *head, *text;
};

static void print_wrapped(FILE *f, const char *head, const char *text) {
        cleanup_free char *wrapped = wrap_text(text, wrap_columns(head, strlen(head)), HELP_WIDTH);

        (void)fprintf(f, "%s%s\n", head, wrapped);
}

/* Each subcommand is followed by its options. `prefix` is the indentation and the parents' names.
 */
// NOLINTNEXTLINE(misc-no-recursion): at most COMMAND_DEPTH_MAX deep
static void add_rows(GArray *rows, const struct cli_command *c, const char *prefix, int indent) {
        FOR_OPTIONS (o, c) {
                struct row row = {g_strdup_printf("%*s%s%s%s", indent, "", o->alias ?: "",
                                                  o->alias ? ", " : "", o->spec),
                                  o->fallback ? g_strdup_printf("%s (%s)", o->help, o->fallback)
                                              : g_strdup(o->help)};
                g_array_append_val(rows, row);
        }
        FOR_SUBCOMMANDS (s, c) {
                g_autofree char *name = g_strconcat(prefix, s->name, " ", NULL);
                if (s->summary && s->run) {
                        struct row row = {g_strchomp(g_strconcat(name, s->operands, NULL)),
                                          g_strdup(s->summary)};
                        g_array_append_val(rows, row);
                }
                add_rows(rows, s, name, 4);
        }
}

static void print_table(FILE *f, const struct cli_command *c) {
        g_autoptr(GArray) rows = g_array_new(FALSE, FALSE, sizeof(struct row));
        size_t width = 0;

        add_rows(rows, c, "  ", 2);
        for (size_t i = 0; i < rows->len; i++) {
                const char *head = g_array_index(rows, struct row, i).head;
                width = MAX_OF(width, wrap_columns(head, strlen(head)));
        }
        for (size_t i = 0; i < rows->len; i++) {
                g_autofree char *head = g_array_index(rows, struct row, i).head;
                g_autofree char *text = g_array_index(rows, struct row, i).text;
                g_autofree char *padded = g_strdup_printf(
                        "%s%*s", head, (int)(width + 2 - wrap_columns(head, strlen(head))), "");
                print_wrapped(f, padded, text);
        }
}

/* A line is a paragraph. In an indented one, what follows the last double space is wrapped under
 * itself. */
static void print_text(const char *text) {
        g_auto(GStrv) lines = g_strsplit(text, "\n", -1);

        for (char **line = lines; *line; line++) {
                const char *gap = (*line)[0] == ' ' ? g_strrstr(*line, "  ") : NULL;
                g_autofree char *head = g_strndup(*line, gap ? (size_t)(gap + 2 - *line) : 0);
                print_wrapped(stdout, head, *line + strlen(head));
        }
        (void)putchar('\n');
}

void help_print_command(const struct cli_command *c) {
        g_autofree char *synopsis = command_synopsis(c);
        g_autofree char *usage =
                g_strconcat("usage: coterie ", c->name, synopsis[0] ? " " : "", NULL);
        g_auto(GStrv) examples = g_strsplit(c->examples, "\n", -1);

        print_wrapped(stdout, usage, synopsis);
        (void)printf("%s\n\n", c->summary);
        if (c->help)
                print_text(c->help);
        print_table(stdout, c);
        if (c->options || c->subcommands)
                (void)putchar('\n');
        for (char **line = examples; *line; line++)
                (void)printf("  %s\n", *line);
}

void help_print_overview(FILE *f) {
        g_autofree char *synopsis = command_synopsis(&command_coterie);

        print_wrapped(f, "usage: coterie ", synopsis);
        for (const struct command_group *g = command_groups; g->title; g++) {
                (void)fprintf(f, "\n%s:\n", g->title);
                for (const struct cli_command *const *c = g->commands; *c; c++)
                        (void)fprintf(f, "  %-10s  %s\n", (*c)->name, (*c)->summary);
        }
        (void)fprintf(f, "\nOptions:\n");
        print_table(f, &command_coterie);
        (void)fprintf(f, "\n%s\n", command_coterie.help);
}
