/* adopt_trial.h: tries an adoption on this node before anything is written. A child process sees
 * the tree and the targets as they would be, makes the plan that the runner will make, and runs the
 * service's check. Functions that return char * return NULL, or a problem to g_free. Main thread
 * only. */
#pragma once

#include "adopt_node.h"

/* The "copy" of a request: what `plan`, which may be NULL, would put into the tree. */
json_t *adopt_trial_pack(struct plan *plan);
/* Adds what would become of the local files to `changes` (adopt_changes.h). */
char *adopt_trial_run(const struct adopt_node *n, const json_t *copy, json_t *changes);
