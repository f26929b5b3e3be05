/* rule_fix.h: the corrections of `coterie rule add --fix` and `rule remove --fix` as the source of
 * a review (plan/review.h). The daemon makes them itself. Main thread only. */
#pragma once

#include "cli.h"

/* Asks before the corrections open a path to somebody. The owner and group that a rule names may
 * get to write, but not to read what was private. `text` is the new rule; "" removes it. */
struct cli_problem rule_fix_review(const struct cli *cli, const char *name, const char *text);
