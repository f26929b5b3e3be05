/* arguments.h: the table that describes a command, and the parser of command lines. Parsing,
 * --help, shell completion and the manual page all come from that table. No I/O; any thread.
 *
 * Options may stand anywhere before "--", as "--name VALUE" or "--name=VALUE". If one is repeated,
 * the last counts. Every command takes --json, --help and -h. An unset shell variable must not
 * change what a command does, so an empty value or operand is an error, and so is a value that is
 * one of the command's own options; "--name=--other" passes such a value on purpose.
 *
 * The value of a one-letter option may follow it directly, as in "-n3".
 *
 * The global options are the inherited ones of the table that precedes the command. They may follow
 * the command too, unless it has an option of that name or needs the word as text. */
#pragma once

#include "base/units.h"

#include <glib.h>

struct cli;

struct cli_option {
        const char *spec; /* "--flag", "--name VALUE" or "--name[=VALUE]" */
        const char *help;
        const char *alias;    /* another name, or NULL */
        const char *fallback; /* the default, as a user would write it, or NULL */
        /* Turns the value into a number from min to max (0: no maximum); `valid` says that in
         * words. Without `parse`, `valid` lists choices as "a, b", and the number is the index. */
        errint_t (*parse)(const char *text, uint64_t *ret);
        uint64_t min, max;
        const char *valid;
        bool required;
        bool self_checked; /* the command itself reports that it is missing */
        bool inherited;    /* the subcommands take it too */
        bool ago;          /* a following "ago", or a time after "today", belongs to the value */
};
#define OPTION(spec_, ...) {.spec = (spec_), .help = __VA_ARGS__}
#define OPTIONS(...)       ((const struct cli_option[]){__VA_ARGS__, {0}})
#define SUBCOMMANDS(...)   ((const struct cli_command[]){__VA_ARGS__, {0}})
#define OPTION_JSON        OPTION("--json", "print JSON", .inherited = true)
#define OPTION_JSON_LINES  OPTION("--json", "print one JSON object per line", .inherited = true)
#define OPTION_YES(text)   OPTION("--yes", text, .alias = "-y")
#define POSITIVE_COUNT     .parse = parse_count, .min = 1, .valid = "1 or more"
#define DURATION(from, to, text)                                                                   \
        .parse = parse_duration, .min = (from), .max = (to), .valid = (text)

/* Exceptions to the usual syntax. Subcommands inherit them. */
enum syntax {
        SYNTAX_DASH = 1 << 0,           /* "-" is an operand */
        SYNTAX_DASH_WORDS = 1 << 1,     /* so is "-x"; if there are no options, also "--x" */
        SYNTAX_EMPTY = 1 << 2,          /* an operand may be empty */
        SYNTAX_OPTIONS_FIRST = 1 << 3,  /* only --json and --help may follow an operand */
        SYNTAX_WRAPPER = 1 << 4,        /* the first operand ends the options, as "--" does */
        SYNTAX_NO_DASH_VALUES = 1 << 5, /* no separate value begins with "--" */
        SYNTAX_NO_JSON = 1 << 6,        /* --json is refused, also before the command */
};

/* What completion offers for an operand or a value. */
enum offer {
        OFFER_NOTHING,
        OFFER_FILES,
        OFFER_DIRECTORIES,
        OFFER_PROGRAMS,
        OFFER_HOSTS,
        OFFER_NODES,
        OFFER_NODE_IDS,
        OFFER_SERVICES,
        OFFER_ADOPTABLE, /* the services, and those that have an example */
        OFFER_SETTINGS,
        OFFER_ASSIGNMENTS, /* SETTING=VALUE */
};

/* Explains a placeholder to completion, which knows the usual ones, such as FILE and NODE. */
struct cli_hint {
        const char *placeholder;
        enum offer offer;
        const char *words; /* further ones, separated by spaces; or NULL */
};

struct cli_command {
        const char *name;
        const char *operands; /* as in "FILE [NAME…]", which also gives their number; or NULL */
        const char *rest;     /* the name of what must follow "--"; NULL: operands may follow it */
        const char *summary;  /* NULL: hidden */
        const char *help, *examples;
        const struct cli_option *options;
        const struct cli_command *subcommands;
        struct cli_hint hint; /* holds for the subcommands too */
        unsigned syntax;
        int id;                      /* tells apart subcommands that share `run` */
        int (*run)(struct cli *cli); /* returns the exit code; NULL: a subcommand is required */
};
#define COMMAND(name_, operands_, run_, ...)                                                       \
        {.name = (name_), .operands = (operands_), .run = (run_), .summary = __VA_ARGS__}

#define FOR_OPTIONS(o, c) for (const struct cli_option *o = (c)->options; (o) && (o)->spec; (o)++)
#define FOR_SUBCOMMANDS(s, c)                                                                      \
        for (const struct cli_command *s = (c)->subcommands; (s) && (s)->name; (s)++)

#define COMMAND_DEPTH_MAX 3

struct arguments {
        const struct cli_command *path[COMMAND_DEPTH_MAX]; /* the command, then its subcommands */
        size_t depth;
        const struct cli_command *command; /* the last of them */
        char **words;                      /* the operands, ended by NULL */
        size_t n;
        char **rest; /* ended by NULL */
        GArray *given;
        bool json, help;
        struct arguments *outer; /* what precedes the command, or NULL */

        bool partial;                     /* the line is still being typed */
        bool ended;                       /* it has the "--" */
        const struct cli_option *awaited; /* it ends before the value of this option */
};

/* argv is what follows the command's name, ended by NULL; the result points into it. Returns NULL,
 * or a usage error to g_free. Call arguments_done in either case. Global options are added to
 * `outer`, which may be NULL. */
char *arguments_parse(const struct cli_command *command, char **argv, struct arguments *outer,
                      struct arguments *ret);
/* The same for the beginning of a line. It skips wrong options, and fails only for an unknown
 * subcommand. */
bool arguments_parse_partial(const struct cli_command *command, char **argv,
                             struct arguments *outer, struct arguments *ret);
void arguments_done(struct arguments *a);

/* What may come next on a partial line. */
bool arguments_expect_subcommand(const struct arguments *a);
char *arguments_next_operand(const struct arguments *a); /* its placeholder, or NULL; g_free it */
void arguments_next_options(const struct arguments *a, GPtrArray *into);

/* Appends the options of the selected subcommand, then those that it inherits. */
void arguments_own_options(const struct arguments *a, GPtrArray *into);

/* `name` must be an option of the command or of one of its subcommands. */
size_t arg_count(const struct arguments *a, const char *name); /* how often it was given */
bool arg_given(const struct arguments *a, const char *name);
/* The value of its i-th occurrence; "" if that has none, NULL after the last. */
const char *arg_nth(const struct arguments *a, const char *name, size_t i);
const char *arg_text(const struct arguments *a, const char *name); /* else the default, or NULL */
uint64_t arg_number(const struct arguments *a, const char *name);  /* else the default, or 0 */

errint_t parse_count(const char *text, uint64_t *ret); /* decimal digits */
char *option_name(const struct cli_option *o);         /* g_free it */
char **option_choices(const struct cli_option *o);     /* NULL unless `valid` lists them */
/* Appends the options of a command and of all its subcommands. */
void command_options(const struct cli_command *c, GPtrArray *into);

/* All of these return text to g_free. */
char *command_synopsis(const struct cli_command *c); /* what follows its name */
char *arguments_command(const struct arguments *a);  /* "coterie cluster add" */
/* "PROBLEM; usage: ...; see coterie COMMAND --help" */
char *usage_error(const struct arguments *a, const char *format, ...)
        __attribute__((format(printf, 2, 3)));
char *bad_value_error(const char *name, const char *value, const char *valid);
