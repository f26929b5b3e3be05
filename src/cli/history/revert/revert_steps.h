/* revert_steps.h: changes the tree for a prepared revert: first the renames, and then the
 * transactions that restore the rest. */
#pragma once

#include "revert_state.h"

/* `is_step`: it makes one directory among the renames, and is not r->plan. */
struct plan *revert_new_plan(struct revert *r, bool is_step);
/* Only notes the steps in r->plan. */
int revert_dry_run(struct revert *r);
/* Sets r->started once the tree may have changed, also if it then fails. */
int revert_carry_out(struct revert *r);
