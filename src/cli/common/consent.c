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

int consent_refuse(const struct cli *cli, const char *harm, ...) {
        g_autoptr(GString) line = g_string_new("coterie");
        char *const *typed = cli->typed_words;
        va_list further;

        for (; *typed && strcmp(*typed, "--") != 0; typed++)
                command_line_append(line, *typed);
        va_start(further, harm);
        for (const char *word; (word = va_arg(further, const char *));)
                command_line_append(line, word);
        va_end(further);
        for (; *typed; typed++)
                command_line_append(line, *typed);
        return cli_fail(cli, CTL_FAILED, "%s; nothing was changed; to go on anyway: %s", harm,
                        line->str);
}

int consent_ask(const struct cli *cli, struct consent consent, const char *format, ...) {
        va_list values;

        if (arg_given(&cli->args, consent.option))
                return 0;
        va_start(values, format);
        g_autofree char *harm = g_strdup_vprintf(format, values);
        va_end(values);
        if (consent.dry_run)
                return cli_fail(cli, 0, "%s; this needs a yes on a terminal, or %s", harm,
                                consent.option);
        if (!consent_can_ask(cli))
                return consent_refuse(cli, harm, consent.option, NULL);
        (void)cli_fail(cli, 0, "%s", harm); /* returns 0 */
        if (!consent_answers_yes(cli, "Go on?"))
                return cli_fail(cli, CTL_FAILED, "canceled; nothing was changed");
        return 0;
}
