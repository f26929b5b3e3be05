/* arguments.c: see arguments.h. */
#include "arguments.h"

#include "base/log.h"
#include "base/nearest.h"

#define QUOTED(word) log_quote((word), strlen(word), (char[96]){0}, 96)

struct given {
        const struct cli_option *option;
        char *value;
};

static bool is(const char *word, const char *text) {
        return word && strcmp(word, text) == 0;
}

static bool is_help(const char *word) {
        return is(word, "--help") || is(word, "-h");
}

/* --- tables */

char *option_name(const struct cli_option *o) {
        return g_strndup(o->spec, strcspn(o->spec, " ["));
}

/* Whether the word, up to an '=', is a name of the option. */
static bool names(const char *word, const struct cli_option *o) {
        size_t n = strcspn(word, "=");
        return (n == strcspn(o->spec, " [") && strncmp(word, o->spec, n) == 0) ||
               is(o->alias, word);
}

/* An option that the selected subcommand takes. */
static const struct cli_option *find_own(const struct arguments *a, const char *word) {
        for (size_t i = a->depth; i-- > 0;)
                FOR_OPTIONS (o, a->path[i])
                        if (names(word, o) && (o->inherited || a->path[i] == a->command))
                                return o;
        return NULL;
}

static const struct cli_option *find_global(const struct arguments *a, const char *word) {
        if (a->outer)
                FOR_OPTIONS (o, a->outer->command)
                        if (o->inherited && names(word, o))
                                return o;
        return NULL;
}

void arguments_own_options(const struct arguments *a, GPtrArray *into) {
        for (size_t i = a->depth; i-- > 0;)
                FOR_OPTIONS (o, a->path[i]) {
                        g_autofree char *name = option_name(o);
                        if (find_own(a, name) == o)
                                g_ptr_array_add(into, (void *)(uintptr_t)o);
                }
}

// NOLINTNEXTLINE(misc-no-recursion): at most COMMAND_DEPTH_MAX deep
void command_options(const struct cli_command *c, GPtrArray *into) {
        FOR_OPTIONS (o, c)
                g_ptr_array_add(into, (void *)(uintptr_t)o);
        FOR_SUBCOMMANDS (s, c)
                command_options(s, into);
}

/* Likewise, or else one that another subcommand takes. */
static const struct cli_option *find_any(const struct arguments *a, const char *word) {
        g_autoptr(GPtrArray) all = g_ptr_array_new();
        const struct cli_option *found = find_own(a, word);

        command_options(a->path[0], all);
        for (size_t i = 0; !found && i < all->len; i++)
                if (names(word, all->pdata[i]))
                        found = all->pdata[i];
        return found;
}

static bool has_syntax(const struct arguments *a, enum syntax syntax) {
        for (size_t i = 0; i < a->depth; i++)
                if (a->path[i]->syntax & syntax)
                        return true;
        return false;
}

char *command_synopsis(const struct cli_command *c) {
        const bool operands_last = c->syntax & (SYNTAX_OPTIONS_FIRST | SYNTAX_WRAPPER);
        GString *text = g_string_new(operands_last ? "" : c->operands);
        const char *separator = c->run ? " [" : " ";

        FOR_SUBCOMMANDS (s, c) {
                if (s->summary)
                        g_string_append_printf(text, "%s%s", separator, s->name);
                separator = " | ";
        }
        if (c->subcommands)
                g_string_append(text, c->run ? " …]" : " …");
        FOR_OPTIONS (o, c)
                g_string_append_printf(text, o->required ? " %s" : " [%s]", o->spec);
        if (operands_last)
                g_string_append_printf(text, " %s", c->operands);
        if (c->rest)
                g_string_append_printf(text, " -- %s…", c->rest);
        return g_strchug(g_string_free(text, FALSE));
}

char *arguments_command(const struct arguments *a) {
        GString *text = g_string_new("coterie");

        for (size_t i = 0; i < a->depth && a->path[i]->name; i++)
                g_string_append_printf(text, " %s", a->path[i]->name);
        return g_string_free(text, FALSE);
}

/* --- errors */

char *usage_error(const struct arguments *a, const char *format, ...) {
        g_autofree char *synopsis = command_synopsis(a->command);
        g_autofree char *command = arguments_command(a);
        GString *text = g_string_new("");
        va_list ap;

        va_start(ap, format);
        g_string_append_vprintf(text, format, ap);
        va_end(ap);
        const char *usage = g_str_has_suffix(text->str, "?") ? " Usage" : "; usage";
        const bool tty = isatty(STDERR_FILENO);
        g_string_append_printf(text, "%s: %s%s%s%ssee %s --help", tty ? "\nusage" : usage, command,
                               synopsis[0] ? " " : "", synopsis, tty ? "\n" : "; ", command);
        return g_string_free(text, FALSE);
}

char *bad_value_error(const char *name, const char *value, const char *valid) {
        return g_strdup_printf("%s: bad value %s; valid: %s", name, QUOTED(value), valid);
}

static char *unknown(const struct arguments *a, const char *what, const char *word,
                     const struct nearest *near) {
        if (near->name)
                return usage_error(a, "unknown %s %s; did you mean \"%s\"?", what, QUOTED(word),
                                   near->name);
        return usage_error(a, "unknown %s %s", what, QUOTED(word));
}

static char *unknown_option(const struct arguments *a, const char *word) {
        g_autofree char *given = g_strndup(word, strcspn(word, "="));
        g_autoptr(GPtrArray) all = g_ptr_array_new();
        g_autoptr(GPtrArray) known = g_ptr_array_new_with_free_func(g_free);
        struct nearest near;

        if (find_any(a, word))
                return usage_error(a, "%s does not take %s", a->command->name, given);
        command_options(a->path[0], all);
        arguments_next_options(a, all);
        for (size_t i = 0; i < all->len; i++)
                g_ptr_array_add(known, option_name(all->pdata[i]));
        nearest_begin(&near, given);
        for (size_t i = 0; i < known->len; i++)
                nearest_offer(&near, given, known->pdata[i]);
        return unknown(a, "option", is(near.name, given) ? word : given, &near);
}

/* --- values */

errint_t parse_count(const char *text, uint64_t *ret) {
        if (!text[0] || text[strspn(text, "0123456789")])
                return -EINVAL;
        *ret = g_ascii_strtoull(text, NULL, 10); /* saturates */
        return 0;
}

static bool to_number(const struct cli_option *o, const char *value, uint64_t *ret) {
        if (o->parse)
                return o->parse(value, ret) == 0 && *ret >= o->min && (!o->max || *ret <= o->max);
        g_auto(GStrv) choices = g_strsplit(o->valid, ", ", -1);
        for (*ret = 0; choices[*ret]; (*ret)++)
                if (is(value, choices[*ret]))
                        return true;
        return false;
}

char **option_choices(const struct cli_option *o) {
        g_auto(GStrv) choices = g_strsplit(o->valid ?: "", ", ", -1);
        uint64_t number = 0;

        for (char **choice = choices; *choice; choice++)
                if (!to_number(o, *choice, &number))
                        return NULL;
        return choices[0] ? steal_pointer(&choices) : NULL;
}

static bool can_be_value(const struct arguments *a, const char *word) {
        return word && !is(word, "--") && !is(word, "--json") && !is_help(word) &&
               !find_any(a, word) &&
               !(has_syntax(a, SYNTAX_NO_DASH_VALUES) && g_str_has_prefix(word, "--"));
}

/* As in "10m ago" and "today 09:00". */
static bool continues_time(const char *value, const char *word) {
        return is(word, "ago") || (word && (is(value, "today") || is(value, "yesterday")) &&
                                   g_regex_match_simple("^[0-9]{1,2}:[0-9:.]+$", word, 0, 0));
}

/* Takes the option at **at with its value, and leaves *at on the last word that it used. */
static char *take_option(struct arguments *a, char ***at) {
        const struct cli_option *letter = find_own(a, (char[]){'-', (**at)[1], '\0'});
        const bool attached = letter && strchr(letter->spec, ' ') && !names(**at, letter);
        const struct cli_option *own = attached ? letter : find_own(a, **at);
        const struct cli_option *o = own ?: find_global(a, **at);
        const char *joined = attached ? **at + 1 : strchr(**at, '='); /* the value follows it */
        const char *value = joined ? joined + 1 : "";
        uint64_t number = 0;

        if (!o)
                return unknown_option(a, **at);
        g_autofree char *name = option_name(o);
        const char after_name = o->spec[strlen(name)];
        if (joined && !after_name)
                return usage_error(a, "%s takes no value", name);
        if (!joined && after_name == ' ' && !(*at)[1])
                a->awaited = o;
        else if (!joined && after_name == ' ' && can_be_value(a, (*at)[1]) &&
                 (own || !find_global(a, (*at)[1])))
                value = *++*at;
        if (!value[0] && (joined || after_name == ' '))
                return usage_error(a, "%s needs a value", name);
        if (value[0] && o->valid && !to_number(o, value, &number))
                return bad_value_error(name, value, o->valid);
        const char *rest = o->ago && continues_time(value, (*at)[1]) ? *++*at : NULL;
        struct given given = {o, g_strjoin(" ", value, rest, NULL)};
        g_array_append_val(own ? a->given : a->outer->given, given);
        return NULL;
}

/* --- the command line */

/* Where the name of a subcommand would be: after the known options and their values. If an operand
 * may have that name, only global options may precede it. */
static char **subcommand_place(const struct arguments *a, char **at) {
        const bool ambiguous = a->command->operands != NULL;

        for (; *at; at++) {
                const struct cli_option *o =
                        (ambiguous ? NULL : find_any(a, *at)) ?: find_global(a, *at);
                if (!o && !is(*at, "--json") && !is_help(*at))
                        break;
                if (o && strchr(o->spec, ' ') && !strchr(*at, '=') && can_be_value(a, at[1]))
                        at++;
        }
        return at + (!ambiguous && is(*at, "--"));
}

/* Descends to the subcommand, and removes its names from argv. */
static char *select_subcommand(struct arguments *a, char **argv) {
        while (a->command->subcommands) {
                const struct cli_command *parent = a->command;
                char **word = subcommand_place(a, argv);
                struct nearest near;

                if (!*word)
                        return NULL;
                nearest_begin(&near, *word);
                FOR_SUBCOMMANDS (s, parent) {
                        if (s->summary)
                                nearest_offer(&near, *word, s->name);
                        if (is(*word, s->name))
                                a->command = s;
                }
                if (a->command == parent && parent->operands)
                        return NULL;
                if (a->command == parent)
                        return (*word)[0] == '-' ? unknown_option(a, *word)
                                                 : unknown(a, "subcommand", *word, &near);
                PRE(a->depth < COMMAND_DEPTH_MAX);
                a->path[a->depth++] = a->command;
                memmove(word, word + 1, g_strv_length(word) * sizeof(*word));
        }
        return NULL;
}

static bool is_option(const struct arguments *a, const char *word) {
        if (word[0] != '-' || (a->n > 0 && has_syntax(a, SYNTAX_OPTIONS_FIRST)))
                return false;
        if (has_syntax(a, SYNTAX_DASH_WORDS))
                return word[1] == '-' && (a->command->options || find_global(a, word));
        return word[1] || !has_syntax(a, SYNTAX_DASH);
}

/* The operand that is missing if there are only n; NULL if none is. g_free it. */
static char *missing_operand(const struct cli_command *c, size_t n) {
        g_auto(GStrv) names = g_strsplit(c->operands ?: "", " ", -1);

        for (size_t i = 0; names[i] && names[i][0] != '['; i++)
                if (i == n)
                        return g_strndup(names[i], strcspn(names[i], "…"));
        return NULL;
}

static char *check_complete(const struct arguments *a) {
        const struct cli_command *c = a->command;
        g_auto(GStrv) names = g_strsplit(c->operands ?: "", " ", -1);
        g_autofree char *missing = missing_operand(c, a->n);
        const size_t max = c->operands && strstr(c->operands, "…") ? a->n : g_strv_length(names);

        if (!c->run && c->subcommands)
                return usage_error(a, "a subcommand is missing");
        if (a->n > max)
                return usage_error(a, "unexpected argument %s", QUOTED(a->words[max]));
        for (size_t i = 0; i < a->n; i++)
                if (!a->words[i][0] && !has_syntax(a, SYNTAX_EMPTY))
                        return usage_error(a, "an argument is empty");
        if (missing)
                return usage_error(a, "%s is missing", missing);
        if (c->rest && !a->rest[0])
                return usage_error(a, "\"-- %s\" is missing", c->rest);
        FOR_OPTIONS (o, c) {
                g_autofree char *name = option_name(o);
                if (o->required && !o->self_checked && !arg_given(a, name))
                        return usage_error(a, "%s is missing", o->spec);
        }
        return NULL;
}

/* Whether "--", with n words after it, is an operand itself: a word of a message, or free text
 * that would otherwise be missing. */
static bool keeps_dashes(const struct arguments *a, size_t n) {
        g_autofree char *missing = missing_operand(a->command, a->n + n);

        return (a->n > 0 && has_syntax(a, SYNTAX_OPTIONS_FIRST)) ||
               (missing && has_syntax(a, SYNTAX_DASH_WORDS) && !a->command->options);
}

static void given_clear(void *given) {
        g_free(((struct given *)given)->value);
}

/* *a has the command, `outer` and `partial`. */
static char *parse(struct arguments *a, char **argv) {
        const bool wrapper = a->command->syntax & SYNTAX_WRAPPER;

        a->path[a->depth++] = a->command;
        a->given = g_array_new(FALSE, FALSE, sizeof(struct given));
        g_array_set_clear_func(a->given, given_clear);
        a->words = g_memdup2(argv, (g_strv_length(argv) + 1) * sizeof(*argv));
        for (char **word = argv; !wrapper && *word && !is(*word, "--"); word++)
                a->help = a->help || is_help(*word);
        char *error = select_subcommand(a, a->words);
        if (a->help) /* that of the last subcommand that is known */
                g_clear_pointer(&error, g_free);

        char **at = a->words; /* the operands move to the front, behind this cursor */
        for (; !error && !a->help && *at && !is(*at, "--"); at++) {
                if (is(*at, "--json"))
                        a->json = true;
                else if (is_help(*at))
                        a->help = true;
                else if (is_option(a, *at))
                        error = take_option(a, &at);
                else if (wrapper)
                        break;
                else
                        a->words[a->n++] = *at;
                if (a->partial)
                        g_clear_pointer(&error, g_free);
        }
        if (error || a->help)
                return error;
        a->ended = is(*at, "--");
        at += a->ended && !keeps_dashes(a, g_strv_length(at + 1));
        while (*at && !a->command->rest)
                a->words[a->n++] = *at++;
        a->rest = at;
        a->words[a->n] = NULL;
        return a->partial ? NULL : check_complete(a);
}

char *arguments_parse(const struct cli_command *command, char **argv, struct arguments *outer,
                      struct arguments *ret) {
        CLEANUP(arguments_done) struct arguments as_text = {.command = command};
        const guint n_outer = outer ? outer->given->len : 0;

        *ret = (struct arguments){.command = command, .outer = outer};
        g_autofree char *error = parse(ret, argv);
        /* In `node set KEY --timeout`, the word is no option but the value. An operand that may be
         * left out takes such a word only if the line would be wrong otherwise. */
        if (!outer || ret->help || (!error && strchr(ret->command->operands ?: "", '[')))
                return steal_pointer(&error);
        g_autofree char *error_as_text = parse(&as_text, argv);
        if (error_as_text)
                return steal_pointer(&error);
        g_array_set_size(outer->given, n_outer);
        arguments_done(ret);
        *ret = as_text;
        as_text = (struct arguments){0};
        return NULL;
}

bool arguments_parse_partial(const struct cli_command *command, char **argv,
                             struct arguments *outer, struct arguments *ret) {
        *ret = (struct arguments){.command = command, .outer = outer, .partial = true};
        g_autofree char *error = parse(ret, argv);
        return !error;
}

void arguments_done(struct arguments *a) {
        if (a->given)
                g_array_unref(a->given);
        g_free(a->words);
        *a = (struct arguments){0};
}

/* --- what may come next */

bool arguments_expect_subcommand(const struct arguments *a) {
        return a->command->subcommands && a->n == 0 &&
               !(a->command->operands && (a->ended || a->given->len > 0));
}

char *arguments_next_operand(const struct arguments *a) {
        g_auto(GStrv) names = g_strsplit(a->command->operands ?: "", " ", -1);

        for (size_t i = 0; names[i]; i++) {
                const char *name = names[i] + strspn(names[i], "[");
                if (i == a->n || strstr(name, "…"))
                        return g_strndup(name, strcspn(name, "]…"));
        }
        return NULL;
}

void arguments_next_options(const struct arguments *a, GPtrArray *into) {
        g_autoptr(GPtrArray) all = g_ptr_array_new();

        arguments_own_options(a, all);
        if (a->outer)
                FOR_OPTIONS (o, a->outer->command) {
                        g_autofree char *name = option_name(o);
                        if (o->inherited && !find_own(a, name))
                                g_ptr_array_add(all, (void *)(uintptr_t)o);
                }
        for (size_t i = 0; i < all->len && !a->ended; i++) {
                g_autofree char *name = option_name(all->pdata[i]);
                if (is(name, "--json") ? !has_syntax(a, SYNTAX_NO_JSON)
                                       : is_help(name) || is_option(a, name))
                        g_ptr_array_add(into, all->pdata[i]);
        }
}

/* --- results */

const char *arg_nth(const struct arguments *a, const char *name, size_t i) {
        const struct cli_option *o = find_any(a, name);

        PRE(o != NULL);
        for (size_t k = 0; k < a->given->len; k++) {
                const struct given *given = &g_array_index(a->given, struct given, k);
                if (given->option == o && i-- == 0)
                        return given->value;
        }
        return NULL;
}

size_t arg_count(const struct arguments *a, const char *name) {
        size_t n = 0;

        while (arg_nth(a, name, n))
                n++;
        return n;
}

bool arg_given(const struct arguments *a, const char *name) {
        return arg_nth(a, name, 0) != NULL;
}

const char *arg_text(const struct arguments *a, const char *name) {
        const size_t n = arg_count(a, name);
        return n > 0 ? arg_nth(a, name, n - 1) : find_any(a, name)->fallback;
}

uint64_t arg_number(const struct arguments *a, const char *name) {
        const char *text = arg_text(a, name);
        uint64_t number = 0;

        return text && text[0] && to_number(find_any(a, name), text, &number) ? number : 0;
}
