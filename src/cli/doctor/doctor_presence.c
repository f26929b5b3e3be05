/* doctor_presence.c: `doctor --all-nodes`, for which a missing node is a fault. The other checks
 * say why it is missing. */
#include "doctor.h"

#include "observe/absent_vote.h"

#include <inttypes.h>

static void report_missing(struct doctor *d, const json_t *node, const char *state) {
        cleanup_free char *name = cli_shown(cli_text(node, "name"));

        found(d, LEVEL_FAULT, "all nodes",
              "bring it back; the check \"members\" has the cause and the remedy",
              "node %" PRIu64 " (%s) is %s", cli_number(node, "node"), name, state);
}

void check_all_nodes(struct doctor *d) {
        const json_t *offline = json_object_get(d->status, "offline");
        const json_t *members = json_object_get(d->status, "members");
        const unsigned faults = d->faults;

        if (!arg_given(&d->cli->args, "--all-nodes") || (d->status && d->standalone))
                return;
        if (!cli_flag(cluster_of(d), "connected")) {
                found(d, LEVEL_FAULT, "all nodes", "see the checks \"daemon\" and \"corosync\"",
                      "the nodes cannot be counted");
                return;
        }
        for (size_t i = 0; i < json_array_size(offline); i++)
                if (!absent_vote_is_voter(json_array_get(offline, i)))
                        report_missing(d, json_array_get(offline, i), "offline");
        for (size_t i = 0; i < json_array_size(members); i++)
                if (!cli_flag(json_array_get(members, i), "synced"))
                        report_missing(d, json_array_get(members, i), "not synced");
        if (d->faults == faults)
                found(d, LEVEL_OK, "all nodes", "", "none is missing");
}
