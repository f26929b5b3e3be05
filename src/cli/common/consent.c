/* consent.c: see consent.h. */
#include "consent.h"
#include "command_line.h"

#include <stdarg.h>
#include <unistd.h>

bool consent_can_ask(const struct cli *cli) {
        return !cli->json && !cli->error && isatty(STDIN_FILENO);
}

bool consent_answers_yes(const struct cli *cli, const char *question) {
        if (!consent_can_ask(cli))
                return false;
        g_autofree char *prompt = g_strconcat(question, " [y/N] ", NULL);
        g_autofree char *answer = cli_read_answer(prompt);
        g_strstrip(answer);
        return g_ascii_strcasecmp(answer, "y") == 0 || g_ascii_strcasecmp(answer, "yes") == 0;
}

static char *command_with(const struct cli *cli, va_list further) {
        GString *line = g_string_new("coterie");
        char *const *typed = cli->typed_words;

        for (; *typed && strcmp(*typed, "--") != 0; typed++)
                command_line_append(line, *typed);
        for (const char *word; (word = va_arg(further, const char *));)
                command_line_append(line, word);
        for (; *typed; typed++)
                command_line_append(line, *typed);
        return g_string_free(line, FALSE);
}

char *consent_command(const struct cli *cli, ...) {
        va_list further;

        va_start(further, cli);
        char *line = command_with(cli, further);
        va_end(further);
        return line;
}

static struct cli_problem refusal(const char *harm, const char *line) {
        return cli_problem(CTL_FAILED, "%s; nothing was changed; to go on anyway: %s", harm, line);
}

int consent_refuse(const struct cli *cli, const char *harm, ...) {
        va_list further;

        va_start(further, harm);
        g_autofree char *line = command_with(cli, further);
        va_end(further);
        return cli_tell(cli, refusal(harm, line));
}

struct cli_problem consent_try(const struct cli *cli, struct consent consent, const char *harm) {
        if (arg_given(&cli->args, consent.option))
                return CLI_NO_PROBLEM;
        if (consent.dry_run && consent.companion)
                return cli_problem(0, "%s; this needs a yes on a terminal, or %s with %s", harm,
                                   consent.option, consent.companion);
        if (consent.dry_run)
                return cli_problem(0, "%s; this needs a yes on a terminal, or %s", harm,
                                   consent.option);
        if (!consent_can_ask(cli)) {
                g_autofree char *line =
                        consent_command(cli, consent.option, consent.companion, nullptr);
                return refusal(harm, line);
        }
        (void)cli_fail(cli, 0, "%s", harm); /* returns 0 */
        if (!consent_answers_yes(cli, "Go on?"))
                return cli_problem(CTL_FAILED, "canceled; nothing was changed");
        return CLI_NO_PROBLEM;
}

int consent_ask(const struct cli *cli, struct consent consent, const char *format, ...) {
        va_list values;

        va_start(values, format);
        g_autofree char *harm = g_strdup_vprintf(format, values);
        va_end(values);
        return cli_tell(cli, consent_try(cli, consent, harm));
}
