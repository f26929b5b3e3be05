/* confirm.c: see confirm.h. */
#include "confirm.h"

#include "txn/submit.h"

#include <unistd.h>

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

int confirm_and_revert(struct session *s, struct revert_request request, const char *question) {
        const struct cli *cli = s->cli;
        size_t count = 0;
        int exit = 0;

        if (request.dry_run || request.confirmed)
                return revert_run(s, &request);
        if (!confirm_list_paths(s, request, &count, &exit))
                return exit;
        if (!isatty(STDIN_FILENO))
                return cli_fail(cli, CTL_USAGE,
                                "nothing was changed; without a terminal, give --yes to undo this");
        if (count == 0) {
                (void)cli_done(cli, "Nothing to undo."); /* returns 0 */
                return exit;
        }
        if (!cli_confirm(question, UNATTENDED_NO))
                return cli_fail(cli, CTL_FAILED, "canceled; nothing was changed");
        return confirm_revert_as_listed(s, request);
}
