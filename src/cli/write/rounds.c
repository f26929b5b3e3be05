/* rounds.c: see rounds.h. */
#include "rounds.h"

#include "txn/submit.h"

constexpr unsigned ROUNDS_MAX = 4;

int rounds_confirm(const struct cli *cli, const char *target, struct plan *const *plan,
                   round_fn *run_round, void *ctx) {
        for (unsigned round = 1; !plan_is_confirmed(*plan); round++) {
                const bool changed = plan_count(*plan) > 0;
                const int exit = round < ROUNDS_MAX ? cli_tell(cli, run_round(ctx)) : CTL_CONDITION;
                if (exit != 0 && changed)
                        return submit_fail_path(
                                cli, CTL_FAILED, target,
                                "incomplete: the changes were applied, but somebody else changed "
                                "it at the same time; run the command again");
                if (round == ROUNDS_MAX)
                        return submit_fail_path(cli, exit, target,
                                                "it keeps being changed; nothing was changed");
                if (exit != 0)
                        return exit;
        }
        return 0;
}
