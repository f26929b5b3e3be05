/* receipt.h: the position at which `put` or `apply` has made its change, and the ID by which
 * `undo --change` knows it. The position comes from the change feed, since the node's own may
 * already be that of somebody else's change. Main thread only. */
#pragma once

#include "plan/plan.h"

struct receipt_place {
        int root;         /* the mount */
        const char *path; /* in the tree; the plan changes nothing outside it */
};

/* As plan_submit, for a plan of one transaction that changes something. After a success, it
 * replaces *position; g_free it. That is NULL if neither the feed nor the history has the change,
 * or if the daemon cannot see this process. */
struct cli_problem receipt_submit(const struct cli *cli, struct plan *plan,
                                  struct receipt_place place, char **position);

/* A new object with the keys `position` and `change_id`, which are null if the position is. */
json_t *receipt_json(const char *position);

/* One line on standard output, unless the position is NULL or --json was given. If the command
 * has found nothing to change, it says on standard error that its message was not recorded. */
void receipt_print(const struct cli *cli, const char *position, bool found_nothing);
