/* arguments_rig.c: see arguments_rig.h. */
#include "arguments_rig.h"
#include "typed_line.h"

static int run(struct cli *cli) {
        (void)cli;
        return 0;
}

static const struct cli_command nested[] = {
        {.name = "inner", .operands = "[FILE]", .summary = "", .run = run}, {0}};

static const struct cli_command subcommands[] = {
        {.name = "copy",
         .operands = "FROM [TO…]",
         .summary = "",
         .options = OPTIONS(OPTION("--to PATH", ""), OPTION("--dry-run", "", .alias = "-d"),
                            OPTION("--since WHEN", "", .ago = true),
                            OPTION("--order ORDER", "", .fallback = "b", .valid = "a, b")),
         .run = run},
        {.name = "lock",
         .operands = "NAME",
         .rest = "COMMAND",
         .summary = "",
         .options = OPTIONS(OPTION("--wait[=TIME]", "", DURATION(1, 60000, "up to 1min"))),
         .run = run},
        {.name = "set",
         .operands = "KEY VALUE",
         .summary = "",
         .syntax = SYNTAX_DASH_WORDS | SYNTAX_EMPTY,
         .run = run},
        {.name = "log",
         .operands = "[WORD…]",
         .summary = "",
         .options = OPTIONS(OPTION("--tag TAG", "", .required = true)),
         .syntax = SYNTAX_OPTIONS_FIRST | SYNTAX_DASH | SYNTAX_NO_DASH_VALUES,
         .run = run},
        {.name = "outer", .operands = "[PATH]", .summary = "", .subcommands = nested, .run = run},
        {0}};

const struct cli_command rig_command = {
        .name = "rig",
        .options = OPTIONS(OPTION("-n N", "", POSITIVE_COUNT, .max = 9, .inherited = true)),
        .subcommands = subcommands};

static bool is_plain_line(const char *text) {
        for (const char *p = text; *p; p++)
                if (g_ascii_iscntrl(*p))
                        return false;
        return text[0] != '\0';
}

/* The same call in its canonical form: subcommands, --name=VALUE, "--", operands. */
static char **rewrite(const struct arguments *a, const GPtrArray *options) {
        g_autoptr(GStrvBuilder) b = g_strv_builder_new();

        for (size_t i = 1; i < a->depth; i++)
                g_strv_builder_add(b, a->path[i]->name);
        for (size_t i = 0; i < options->len; i++) {
                g_autofree char *name = option_name(options->pdata[i]);
                for (size_t k = 0; k < arg_count(a, name); k++) {
                        const char *value = arg_nth(a, name, k);
                        g_autofree char *word = g_strconcat(name, value[0] ? "=" : "", value, NULL);
                        g_strv_builder_add(b, word);
                }
        }
        if (!a->command->rest)
                g_strv_builder_add(b, "--");
        for (size_t i = 0; i < a->n; i++)
                g_strv_builder_add(b, a->words[i]);
        if (a->command->rest)
                g_strv_builder_add(b, "--");
        for (size_t i = 0; a->command->rest && a->rest[i]; i++)
                g_strv_builder_add(b, a->rest[i]);
        return g_strv_builder_end(b);
}

static const struct cli_command program = {
        .options = OPTIONS(OPTION("--global VALUE", "", .inherited = true),
                           OPTION("--to VALUE", "", .inherited = true))};

/* Any line can be completed. */
static void check_as_partial(char **argv) {
        CLEANUP(arguments_done) struct arguments a = {0};
        g_autoptr(GPtrArray) options = g_ptr_array_new();

        if (!arguments_parse_partial(&rig_command, argv, NULL, &a) || a.help)
                return;
        g_autofree char *operand = arguments_next_operand(&a);
        arguments_next_options(&a, options);
        POST((!operand || a.command->operands) && (!a.ended || options->len == 0));
}

/* A line that is valid without global options stays valid with them. */
static void check_with_globals(char **argv, const struct arguments *without) {
        CLEANUP(arguments_done) struct arguments outer = {0};
        CLEANUP(arguments_done) struct arguments a = {0};
        g_autofree char *outer_error = arguments_parse(&program, (char *[]){NULL}, NULL, &outer);
        g_autofree char *error = arguments_parse(&rig_command, argv, &outer, &a);

        POST(!outer_error && !error && a.command == without->command && outer.given->len == 0);
        POST(g_strv_equal((const char *const *)a.words, (const char *const *)without->words));
}

/* Any text can be split, and words that were quoted come back as they were. */
static void check_as_typed(char **argv) {
        g_autofree char *raw = g_strjoinv(" ", argv);
        CLEANUP(typed_line_done) struct typed_line any = typed_line_split(raw);
        g_autoptr(GString) text = g_string_new("");

        POST(strlen(any.current) <= strlen(raw));
        for (char **word = argv; *word; word++) {
                g_autofree char *quoted = g_shell_quote(*word);
                g_string_append_printf(text, "%s 2>file ", quoted);
        }
        CLEANUP(typed_line_done) struct typed_line line = typed_line_split(text->str);
        POST(g_strv_equal((const char *const *)line.words, (const char *const *)argv));
        POST(!line.current[0] && !line.redirects);
}

bool rig_check(char **argv) {
        CLEANUP(arguments_done) struct arguments a = {0};
        CLEANUP(arguments_done) struct arguments again = {0};
        g_autoptr(GPtrArray) options = g_ptr_array_new();
        g_auto(GStrv) before = g_strdupv(argv);
        g_autofree char *error = arguments_parse(&rig_command, argv, NULL, &a);

        POST(g_strv_equal((const char *const *)argv, (const char *const *)before));
        POST(!error || is_plain_line(error));
        check_as_typed(argv);
        check_as_partial(argv);
        if (!error && !a.help)
                check_with_globals(argv, &a);
        if (error || a.help)
                return false;
        POST(a.command->run && g_strv_length(a.words) == a.n && arg_number(&a, "-n") <= 9);
        command_options(&rig_command, options);
        g_auto(GStrv) canonical = rewrite(&a, options);
        g_autofree char *second_error = arguments_parse(&rig_command, canonical, NULL, &again);
        POST(!second_error && !again.help && again.command == a.command);
        g_auto(GStrv) second = rewrite(&again, options);
        POST(g_strv_equal((const char *const *)canonical, (const char *const *)second));
        return true;
}
