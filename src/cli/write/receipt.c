/* receipt.c: see receipt.h. */
#include "receipt.h"

#include "plan/overlap.h"

struct cli_problem receipt_submit(const struct cli *cli, struct plan *plan, char **position) {
        struct overlap *feed = overlap_new(cli);
        const struct cli_problem p = plan_submit(plan);

        if (p.exit == 0) {
                g_free(*position);
                *position = overlap_own_position(feed);
        }
        overlap_free(feed);
        return p;
}

void receipt_print(const struct cli *cli, const char *position) {
        if (position)
                (void)cli_done(cli, "Position: %s", position); /* returns 0 */
}
