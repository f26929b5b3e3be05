/* downgrade.c: see downgrade.h. */
#include "downgrade.h"

int cli_history_downgrade(struct cli *cli) {
        json_auto_t *reply = nullptr;
        const int exit =
                cli_ask_json(cli, 2, (const char *const[]){"history", "downgrade"}, &reply);

        if (exit == 0 && cli->json)
                cli_print_json(reply);
        else if (exit == 0)
                (void)puts("Coterie 0.9.0 can open this node's history; repeat this if the daemon "
                           "restarts first.");
        return exit;
}
