/* cluster.c: `coterie cluster`: its subcommands, and join. */
#include "commands.h"
#include "cluster_conf.h"
#include "common/patience.h"
#include "common/profile_host.h"
#include "conf_files.h"
#include "database.h"
#include "init.h"
#include "remove.h"
#include "retire.h"
#include "setup.h"

#include <string.h>

static int run_join(struct cli *cli) {
        const char *db = arg_text(&cli->args, "--db");
        struct database_facts facts;

        g_autofree char *problem = database_inspect(db, &facts);
        if (facts.used)
                return cli_fail(cli, CTL_FAILED,
                                "%s holds a tree of its own. If it is this cluster's, just start %s. Otherwise move %s* away: "
                                "a node that joins must be empty",
                                db, remedies_for(cli->run_dir)->daemon, db);
        if (problem || (problem = database_create(db)))
                return cli_fail(cli, CTL_FAILED, "%s", problem);
        return cli_done(cli, "%s is empty and ready to receive the cluster's tree", db);
}

static int run_setup(struct cli *cli) {
        const struct arguments *a = &cli->args;
        const size_t n = arg_count(a, "--address");

        if (strcmp(a->command->name, "create") == 0 && arg_given(a, "--existing-ring"))
                return cluster_create_on_ring(cli);
        if (a->n == 0)
                return cli_usage(cli, "NAME is missing");
        if (n > CONF_LINKS_MAX)
                return cli_usage(cli, "there are more addresses than corosync has links");
        for (size_t i = 0; i < n; i++)
                for (size_t j = 0; j < i; j++)
                        if (strcmp(arg_nth(a, "--address", i), arg_nth(a, "--address", j)) == 0)
                                return cli_fail(cli, CTL_USAGE, "an --address is given twice; each link needs its own");
        return strcmp(a->command->name, "add") == 0 ? cluster_add(cli) : cluster_create(cli);
}

#define SETUP_OPTIONS                                                                                                                      \
        OPTION("--address IP", "the node's address, if it has several; once per link"),                                                    \
                OPTION("--name NAME", "the node's name, instead of its host name"),                                                        \
                OPTION("--dry-run", "check, and show what would be done")

#define YES_OPTION  OPTION_YES("go on although other programs use corosync")
#define PLAIN_OPTION OPTION("--force", "even if the file turns encryption or authentication off")
#define KEEP_OPTION OPTION("--keep-corosync", "take only Coterie off the node, which stays in the ring")

static const struct cli_command conf_subcommands[] = {
        COMMAND("apply", "[FILE]", cluster_conf_apply,
                   "check a corosync.conf, install it on all members and reload it; by default the newest one",
                   .options = OPTIONS(OPTION("--dry-run", "only check, on all members"),
                                      OPTION("--force", "despite an older or unchanged file, unknown or unreloadable keys, a lost quorum, or the end of encryption or authentication"),
                                      OPTION_CHANGED)),
        COMMAND("put", "FILE", cluster_conf_put, "step 1 of a manual conf apply: put FILE into the tree",
                .options = OPTIONS(PLAIN_OPTION)),
        COMMAND("install", NULL, cluster_conf_install, "step 2, on every node: install the tree's corosync.conf",
                .options = OPTIONS(PLAIN_OPTION)),
        COMMAND("reload", NULL, cluster_conf_reload, "step 3, on one node: make all nodes reload corosync.conf",
                .options = OPTIONS(PLAIN_OPTION)),
        {0},
};

const struct cli_command command_cluster = COMMAND(
        "cluster", NULL, NULL, "create a cluster, add and remove nodes, change corosync.conf",
        .examples = "coterie cluster create example\n"
                    "coterie cluster add two.example.org\n"
                    "coterie cluster remove two\n"
                    "coterie cluster conf apply corosync.conf --dry-run\n"
                    "coterie cluster init --if-needed\n"
                    "coterie cluster init --db /var/lib/coterie/tree.db\n"
                    "coterie cluster join --db /var/lib/coterie/tree.db",
        .subcommands = SUBCOMMANDS(
                COMMAND("status", NULL, cluster_status, "show whether the cluster is writable, and its nodes; with --json, the same as status"),
                COMMAND(
                        "create", "[NAME]", run_setup,
                        "create a cluster on this machine: configure, restart and enable corosync and coteried. An existing tree is kept",
                        .options = OPTIONS(SETUP_OPTIONS,
                                           OPTION("--direct-port PORT", "the UDP port that makes small writes faster; 0: none (5415, or the next free one)",
                                                  .parse = parse_count, .max = UINT16_MAX, .valid = "0 to 65535"),
                                           OPTION("--existing-ring", "use the running corosync as it is; NAME is then optional"),
                                           OPTION("--force", "with --existing-ring: even if the tree has a newer corosync.conf"))),
                COMMAND("add", "HOST", run_setup, "add a machine that has the packages, over ssh; HOST may be USER@HOST",
                           .options =
                                   OPTIONS(SETUP_OPTIONS, OPTION("--ssh COMMAND", "the program that connects to HOST", .fallback = "ssh"),
                                           OPTION("--force", "even if files would belong to other accounts on HOST"), YES_OPTION)),
                {.name = "enroll", .run = cluster_enroll},
                COMMAND("leave", NULL, cluster_leave, "stop this node's daemon, unless the others would lose their quorum",
                           .options = OPTIONS(OPTION("--force", "even if they would"))),
                COMMAND("remove", "NODE…", cluster_remove_nodes, "take nodes (ids or names) out of the cluster, and retire them over ssh",
                        .options = OPTIONS(OPTION("--ssh COMMAND", "the program that connects to a node's address",
                                                  .fallback = "ssh -o ConnectTimeout=10 -o ServerAliveInterval=10"),
                                           KEEP_OPTION, YES_OPTION)),
                COMMAND("retire", NULL, cluster_retire,
                        "on a removed node that ssh did not reach: disable its services, and set its database and corosync.conf aside",
                        .options = OPTIONS(OPTION("--force", "even if this node has a quorum"), KEEP_OPTION, YES_OPTION)),
                COMMAND("rename", "NODE NAME", cluster_rename, "rename a node in corosync.conf; then run conf apply",
                        .syntax = SYNTAX_EMPTY),
                {.name = "conf", .summary = "distribute corosync.conf", .subcommands = conf_subcommands},
                COMMAND("upgrade", NULL, cluster_upgrade, "raise the feature level once all nodes support it; this cannot be undone"),
                COMMAND("force-quorum", NULL, cluster_force_quorum,
                           "make this node writable without the nodes that it waits for; switch those off first; their newer changes become conflict records",
                           .options = OPTIONS(OPTION("--if-quorate", "only while corosync has a quorum; never lower its expected votes"),
                                              YES_OPTION)),
                COMMAND("init", "[NAME]", cluster_init,
                           "make the running daemon's tree the cluster's; NAME must be corosync's cluster_name",
                           .options = OPTIONS(
                                   OPTION("--if-needed", "only if all nodes are present and none has a tree; safe on all nodes at once"),
                                   OPTION("--wait DURATION", "how long --if-needed waits for the daemon and the other nodes",
                                          .fallback = "2min", PATIENCE_DURATION),
                                   OPTION("--force", "even if a member was imported from a newer database of pmxcfs"),
                                   OPTION("--db FILE", "the same for a database that is not in use; one that was used standalone needs no init"),
                                   OPTION_CHANGED),
                           .syntax = SYNTAX_EMPTY),
                COMMAND("join", NULL, run_join, "without systemd: check that a database is empty, or create an empty one",
                           .options = OPTIONS(OPTION("--db FILE", "the database", .required = true)))));
