/* consent.h: the rule for a command that would destroy, expose or endanger something that its user
 * did not name. It goes on with an option, or with a yes on a terminal. Otherwise it refuses, and
 * prints the command that would go on. Main thread only.
 *
 * Ask before the first change, since a refusal says that nothing was changed. */
#pragma once

#include "cli.h"

struct consent {
        const char *option;    /* of the running command; it allows this harm, as "--expose" does */
        const char *companion; /* keeps it from doing more than that; may be NULL */
        bool dry_run;          /* nothing will be changed, so the harm is only named */
};

/* The message names the harm, and a safe way around it if there is one. Returns 0 if the command
 * may go on, and else an exit status. */
int consent_ask(const struct cli *cli, struct consent consent, const char *format, ...)
        __attribute__((format(printf, 3, 4)));
/* The same, but it returns the refusal, or the note of a dry run. */
struct cli_problem consent_try(const struct cli *cli, struct consent consent, const char *harm);

/* Whether a person can answer. Input from a pipe or a file may be meant for something else. */
bool consent_can_ask(const struct cli *cli);
/* Asks a question whose answer is no if nobody can answer it. */
bool consent_answers_yes(const struct cli *cli, const char *question);
/* The running command, with the further words up to the first NULL. g_free it. */
char *consent_command(const struct cli *cli, ...) __attribute__((sentinel));
/* Prints one line with the harm and that command. Returns an exit status. */
int consent_refuse(const struct cli *cli, const char *harm, ...) __attribute__((sentinel));
