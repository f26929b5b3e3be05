/* rounds.h: finishes a plan that makes a subtree equal to a source. If somebody else's change was
 * ordered just before the transaction, the subtree is a mixture that nobody has checked. Another
 * round corrects that. Main thread only. */
#pragma once

#include "plan/plan.h"

/* Replaces the plan by a new one, and submits that. */
typedef struct cli_problem round_fn(void *ctx);

/* Call it after the first round has succeeded. `target` is the subtree. Returns an exit status. */
int rounds_confirm(const struct cli *cli, const char *target, struct plan *const *plan,
                   round_fn *run_round, void *ctx);
