/* confirm.c: see confirm.h. */
#include "confirm.h"
#include "answer.h"

#include "common/consent.h"
#include "txn/submit.h"

#include <unistd.h>

void confirm_print_heading(const struct cli *cli, const char *name) {
        if (!cli->json && isatty(STDOUT_FILENO))
                (void)printf("\nTo undo %s:\n", name);
}

bool confirm_list_paths(struct session *s, struct revert_request request, size_t *ret_count,
                        int *ret_exit) {
        request.dry_run = true;
        request.ret_count = ret_count;
        *ret_exit = revert_run(s, &request);
        return *ret_exit == 0 || (request.partial && *ret_exit == CTL_FAILED);
}

int confirm_revert_as_listed(struct session *s, struct revert_request request) {
        const int exit = submit_catch_up(s->cli);

        if (exit != 0)
                return exit;
        request.confirmed = request.listed = true;
        return revert_run(s, &request);
}

static bool is_confirmed(const struct cli *cli, const char *name) {
        g_autofree char *prompt = g_strdup_printf("Undo %s? [y/N] ", name);

        for (;;) {
                g_autofree char *typed = cli_read_answer(prompt);
                bool no_numbers[1];
                const enum answer answer = answer_parse(typed, 0, no_numbers);
                if (answer != ANSWER_UNCLEAR)
                        return answer == ANSWER_YES;
                (void)cli_fail(cli, 0, "the answer must be y or n");
        }
}

int confirm_and_revert(struct session *s, struct revert_request request, const char *name) {
        const struct cli *cli = s->cli;
        size_t count = 0;
        int exit = 0;

        confirm_print_heading(cli, name);
        if (request.dry_run || request.confirmed)
                return revert_run(s, &request);
        if (!confirm_list_paths(s, request, &count, &exit))
                return exit;
        if (!consent_can_ask(cli))
                return cli_fail(cli, CTL_USAGE,
                                "nothing was changed; without a terminal, give --yes to undo this");
        if (count == 0) {
                (void)cli_done(cli, "Nothing to undo."); /* returns 0 */
                return exit;
        }
        if (!is_confirmed(cli, name))
                return cli_fail(cli, CTL_FAILED, "canceled; nothing was changed");
        return confirm_revert_as_listed(s, request);
}
