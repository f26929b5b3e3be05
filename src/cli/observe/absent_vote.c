/* absent_vote.c: see absent_vote.h. */
#include "absent_vote.h"

#include "common/profile_host.h"

#include <glib.h>
#include <inttypes.h>
#include <string.h>

#define NODES_DIRECTORY PROFILE_MOUNT "/nodes"

static bool is_witness(const json_t *node, const char *kind) {
        return strcmp(cli_text(node, "witness"), kind) == 0;
}

bool absent_vote_is_voter(const json_t *node) {
        return cli_flag(node, "in_ring") && is_witness(node, "voter") &&
               !cli_flag(node, "new_pmxcfs") && !cli_flag(node, "stepped_out");
}

/* A node that has stepped out has a daemon, so it is a host. */
static bool directory_is_in_the_way(const json_t *node) {
        return cli_flag(node, "in_ring") && cli_flag(node, "has_directory") &&
               is_witness(node, "none") && cli_number(node, "votes") > 0 &&
               !cli_flag(node, "stepped_out");
}

const char *absent_vote_finding(const json_t *node) {
        if (cli_number(node, "votes") == 0)
                return "; it has no vote";
        if (cli_flag(node, "vote_counts") && is_witness(node, "none"))
                return "; its vote counts only while the quorum is forced";
        if (cli_flag(node, "vote_counts"))
                return "; its vote counts";
        if (directory_is_in_the_way(node))
                return "; its vote does not count, because it has a directory in " NODES_DIRECTORY;
        if (cli_flag(node, "in_ring") && !cli_flag(node, "stepped_out"))
                return "; its vote does not count until a daemon runs there";
        return "; its vote does not count";
}

char *absent_vote_remedies(const struct cli *cli, const json_t *status, const json_t *node) {
        const char *name = cli_text(node, "name");

        if (!directory_is_in_the_way(node) || !name[0])
                return NULL;
        return g_strdup_printf("if node %" PRIu64 " (%s) is a Proxmox VE host, start %s there; "
                               "only if it is meant to run nothing but corosync, remove %s/%s%s",
                               cli_number(node, "node"), name, remedies_for(cli->run_dir)->daemon,
                               NODES_DIRECTORY, name,
                               cli_flag(status, "writable") ? "" : " once this node is writable");
}
