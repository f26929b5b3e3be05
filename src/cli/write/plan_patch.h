/* plan_patch.h: the option -p of `apply --dry-run`, which shows what a plan would do to contents
 * and attributes.
 *
 * The old side is read through the mount, with the caller's rights, and never from the daemon. So
 * it shows nothing that the caller could not read with cat(1). Main thread only. */
#pragma once

#include "plan/plan.h"

/* Both return an exit status, and do nothing without the option. */
int plan_patch_check_options(const struct cli *cli);
int plan_patch_print(struct cli *cli, int root, struct plan *plan);
