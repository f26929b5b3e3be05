/* retire.h: ends this machine's life as a node. Private to the command.
 *
 * A removed node cannot learn of its removal from corosync, whose members no longer talk to it. So
 * somebody has to tell it: `cluster remove` through ssh, or the administrator. Disabling the units
 * is not enough, because a service that wants coterie.service would start it. The database,
 * corosync.conf and the key are therefore set aside too. Nothing is deleted. */
#pragma once

#include "cli.h"

#define RETIRE_HARM                                                                                \
        "corosync stops on a retired node and loses its files, and they stop or fail with it: a cluster manager moves the node's resources, and may fence it. --keep-corosync takes only Coterie off the node"

/* `coterie cluster retire`. Returns the exit code. */
int cluster_retire(struct cli *cli);
/* Answers the requests of `remove` (setup.h). Returns NULL or the problem; g_free it. */
char *retire_serve(const struct cli *cli, const json_t *request, json_t *reply);
