/* candidates.c: see candidates.h. */
#include "candidates.h"

#include "commands.h"
#include "names.h"
#include "typed_line.h"

struct candidates {
        struct cli cli; /* with the run directory of the line */
        const char *typed;
        enum offer offer;
        GString *lines;
};

static const struct cli_hint usual_hints[] = {
        {"FILE", OFFER_FILES, NULL},       {"PATH", OFFER_FILES, NULL},
        {"DATABASE", OFFER_FILES, NULL},   {"BACKUP", OFFER_FILES, NULL},
        {"SOURCE", OFFER_FILES, NULL},     {"TARGET", OFFER_FILES, NULL},
        {"DIR", OFFER_DIRECTORIES, NULL},  {"DIRECTORY", OFFER_DIRECTORIES, NULL},
        {"COMMAND", OFFER_PROGRAMS, NULL}, {"HOST", OFFER_HOSTS, NULL},
        {"NODE", OFFER_NODES, NULL},       {"RECORD", OFFER_FILES, NULL},
};

static void add(void *candidates, const char *word, const char *about) {
        struct candidates *c = candidates;
        g_autofree char *line = g_strconcat("\n", word, "\t", NULL);
        cleanup_free char *shown = cli_shown(about);

        if (g_str_has_prefix(word, c->typed) && !strstr(c->lines->str, line))
                g_string_append_printf(c->lines, "%s%s", line, shown);
}

static struct cli_hint hint_for(const struct arguments *a, const char *placeholder) {
        for (size_t i = a->depth; i-- > 0;)
                if (g_strcmp0(a->path[i]->hint.placeholder, placeholder) == 0)
                        return a->path[i]->hint;
        for (size_t i = 0; i < ARRAY_LEN(usual_hints); i++)
                if (strcmp(usual_hints[i].placeholder, placeholder) == 0)
                        return usual_hints[i];
        return (struct cli_hint){0};
}

static void add_operand(struct candidates *c, const struct arguments *a, const char *placeholder) {
        const struct cli_hint hint = hint_for(a, placeholder);
        g_auto(GStrv) words = g_strsplit(hint.words ?: "", " ", -1);

        c->offer = hint.offer;
        names_list(&c->cli, hint.offer, c->typed, add, c);
        for (char **word = words; *word; word++)
                add(c, *word, "");
}

/* `prefix` is "" or "--name=". */
static void add_value(struct candidates *c, const struct arguments *a, const struct cli_option *o,
                      const char *prefix) {
        g_auto(GStrv) choices = option_choices(o);
        const char *placeholder = strchr(o->spec, ' ');

        for (char **choice = choices; choices && *choice; choice++) {
                g_autofree char *word = g_strconcat(prefix, *choice, NULL);
                add(c, word, "");
        }
        if (placeholder)
                c->offer = hint_for(a, placeholder + 1).offer;
}

static void add_options(struct candidates *c, const struct arguments *a) {
        g_autoptr(GPtrArray) options = g_ptr_array_new();

        arguments_next_options(a, options);
        for (size_t i = 0; i < options->len; i++) {
                const struct cli_option *o = options->pdata[i];
                g_autofree char *name = option_name(o), *joined = g_strconcat(name, "=", NULL);
                if (g_str_has_prefix(c->typed, joined))
                        add_value(c, a, o, joined);
                else
                        add(c, name, o->help);
        }
}

static void add_commands(struct candidates *c) {
        FOR_COMMANDS (command)
                add(c, command->name, command->summary);
}

static void add_subcommands(struct candidates *c, const struct arguments *a) {
        if (arguments_expect_subcommand(a))
                FOR_SUBCOMMANDS (s, a->command)
                        if (s->summary)
                                add(c, s->name, s->summary);
}

static void add_arguments(struct candidates *c, const struct arguments *a) {
        g_autofree char *operand = arguments_next_operand(a);

        if (a->awaited) {
                add_value(c, a, a->awaited, "");
        } else if (a->ended && a->command->rest) {
                add_operand(c, a, a->rest[0] ? "FILE" : a->command->rest);
        } else if (!a->ended && (c->typed[0] == '-' || !(operand || a->command->subcommands))) {
                add_options(c, a);
                if (a->command->rest && !operand)
                        add(c, "--", "the command follows");
        } else if (a->command == &command_coterie) {
                add_commands(c);
                add(c, "help", "show the help of a command");
        } else {
                add_subcommands(c, a);
                if (operand)
                        add_operand(c, a, operand);
        }
}

/* argv is what follows the program's name. */
static void add_all(struct candidates *c, char **argv) {
        CLEANUP(arguments_done) struct arguments global = {0};
        CLEANUP(arguments_done) struct arguments a = {0};

        if (!arguments_parse_partial(&command_coterie, argv, NULL, &global) || global.help)
                return;
        const bool help = g_strcmp0(global.words[0], "help") == 0;
        char **words = global.words + help;
        if (!words[0]) {
                if (help)
                        add_commands(c);
                else
                        add_arguments(c, &global);
                return;
        }
        const struct cli_command *command = command_find(words[0]);
        if (!command || !arguments_parse_partial(command, words + 1, &global, &a) || a.help)
                return;
        c->cli.run_dir = arg_text(&global, "--run-dir") ?: c->cli.run_dir;
        if (help)
                add_subcommands(c, &a);
        else
                add_arguments(c, &a);
}

static const char *left_to_shell(enum offer offer) {
        return offer == OFFER_FILES         ? "files"
               : offer == OFFER_DIRECTORIES ? "directories"
               : offer == OFFER_PROGRAMS    ? "programs"
               : offer == OFFER_HOSTS       ? "hosts"
                                            : "nothing";
}

int candidates_print(struct cli *cli) {
        CLEANUP(typed_line_done) struct typed_line line = typed_line_split(cli->args.words[0]);
        g_autoptr(GString) lines = g_string_new("");
        struct candidates c = {.cli = *cli, .typed = line.current, .lines = lines};

        if (line.redirects)
                c.offer = OFFER_FILES;
        else if (line.words[0])
                add_all(&c, line.words + 1);
        (void)printf("%s\n%s%s\n", left_to_shell(c.offer), g_strdelimit(line.current, "\n", ' '),
                     lines->str);
        return 0;
}
