/* help.c: `coterie --help` and the pages of commands and subcommands, from the tables. */
#include "commands.h"

#include "base/wrap.h"
#include "common/pager.h"

struct help_row {
        char *head, *text;
};

static void print_wrapped(FILE *f, const char *head, const char *text) {
        cleanup_free char *wrapped = wrap_beside(
                head, text, wrap_help_width(f == stdout ? pager_destination() : fileno(f)));

        (void)fprintf(f, "%s\n", wrapped);
}

static void add_option(GArray *rows, const struct cli_option *o, int indent) {
        struct help_row row = {g_strdup_printf("%*s%s%s%s", indent, "", o->alias ?: "",
                                               o->alias ? ", " : "", o->spec),
                               o->fallback ? g_strdup_printf("%s (%s)", o->help, o->fallback)
                                           : g_strdup(o->help)};

        g_array_append_val(rows, row);
}

/* Each is followed by its options. `prefix` is the indentation and the parents' names. */
// NOLINTNEXTLINE(misc-no-recursion): at most COMMAND_DEPTH_MAX deep
static void add_subcommands(GArray *rows, const struct cli_command *c, const char *prefix) {
        FOR_SUBCOMMANDS (s, c) {
                g_autofree char *name = g_strconcat(prefix, s->name, " ", NULL);
                if (s->summary && s->run) {
                        struct help_row row = {g_strchomp(g_strconcat(name, s->operands, NULL)),
                                               g_strdup(s->summary)};
                        g_array_append_val(rows, row);
                }
                FOR_OPTIONS (o, s)
                        add_option(rows, o, 4);
                add_subcommands(rows, s, name);
        }
}

/* The options and subcommands, if there are any. */
static void print_table(FILE *f, const struct arguments *a, const char *title) {
        g_autoptr(GArray) rows = g_array_new(FALSE, FALSE, sizeof(struct help_row));
        g_autoptr(GPtrArray) options = g_ptr_array_new();
        size_t width = 0;

        arguments_own_options(a, options);
        for (size_t i = 0; i < options->len; i++)
                add_option(rows, options->pdata[i], 2);
        add_subcommands(rows, a->command, "  ");
        if (rows->len > 0)
                (void)fprintf(f, "\n%s", title);
        for (size_t i = 0; i < rows->len; i++) {
                const char *head = g_array_index(rows, struct help_row, i).head;
                width = MAX_OF(width, wrap_columns(head, strlen(head)));
        }
        for (size_t i = 0; i < rows->len; i++) {
                g_autofree char *head = g_array_index(rows, struct help_row, i).head;
                g_autofree char *text = g_array_index(rows, struct help_row, i).text;
                g_autofree char *padded = g_strdup_printf(
                        "%s%*s", head, (int)(width + 2 - wrap_columns(head, strlen(head))), "");
                print_wrapped(f, padded, text);
        }
}

/* A line is a paragraph. In an indented one, what follows the last double space is wrapped under
 * itself. */
static void print_text(FILE *f, const char *text) {
        g_auto(GStrv) lines = g_strsplit(text, "\n", -1);

        (void)fputc('\n', f);
        for (char **line = lines; *line; line++) {
                const char *gap = (*line)[0] == ' ' ? g_strrstr(*line, "  ") : NULL;
                g_autofree char *head = g_strndup(*line, gap ? (size_t)(gap + 2 - *line) : 0);
                print_wrapped(f, head, *line + strlen(head));
        }
}

/* Those of the command's examples that run `name`; all if that is NULL. */
static void print_examples(const struct cli_command *c, const char *name) {
        g_auto(GStrv) examples = g_strsplit(c->examples, "\n", -1);
        g_autofree char *pattern = g_strdup_printf("%s([ )]|$)", name ?: "");
        const char *before = "\n";

        for (char **line = examples; *line; line++) {
                if (!g_regex_match_simple(pattern, *line, 0, 0))
                        continue;
                cleanup_free char *wrapped =
                        wrap_command(*line, wrap_help_width(pager_destination()));
                (void)printf("%s%s\n", before, wrapped);
                before = "";
        }
}

void help_print_command(const struct arguments *a) {
        struct arguments page = *a;

        if (!page.command->summary) /* hidden */
                page.command = page.path[--page.depth - 1];
        g_autofree char *name = arguments_command(&page);
        g_autofree char *synopsis = command_synopsis(page.command);
        g_autofree char *usage = g_strconcat("usage: ", name, synopsis[0] ? " " : "", NULL);

        print_wrapped(stdout, usage, synopsis);
        print_wrapped(stdout, "", page.command->summary);
        for (size_t i = 0; i < page.depth; i++) {
                const struct cli_command *c = page.path[i];
                /* The text of a parent with operands is about what it does without a subcommand. */
                if (c->help && (c == page.command || !c->operands))
                        print_text(stdout, c->help);
        }
        print_table(stdout, &page, "");
        print_examples(page.path[0], page.depth > 1 ? name : NULL);
}

/* Indented further than the list below, from which the manual page takes each command once. */
static const char first_commands[] =
        "To begin with:\n"
        "    cluster create     make this machine the first node; cluster add HOST adds another\n"
        "    status             show whether the tree is writable; doctor explains problems\n"
        "    changes [PATH]     list what each command has changed, which is what undo takes back; "
        "history lists single versions, without grouping them by command\n"
        "    undo PATH          take back a change of a file or directory\n"
        "    backup FILE        save the tree to one file\n"
        "    help COMMAND       show a command's arguments and examples";

void help_print_overview(FILE *f) {
        const struct arguments a = {
                .path = {&command_coterie}, .depth = 1, .command = &command_coterie};
        g_autofree char *synopsis = command_synopsis(&command_coterie);

        print_wrapped(f, "usage: coterie ", synopsis);
        print_text(f, first_commands);
        for (const struct command_group *g = command_groups; g->title; g++) {
                (void)fprintf(f, "\n%s:\n", g->title);
                for (const struct cli_command *const *c = g->commands; *c; c++) {
                        g_autofree char *head = g_strdup_printf("  %-10s  ", (*c)->name);
                        print_wrapped(f, head, (*c)->summary);
                }
        }
        print_table(f, &a, "Options:\n");
        print_text(f, command_coterie.help);
}
