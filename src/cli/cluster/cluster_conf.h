/* cluster_conf.h: the subcommands of `coterie cluster` that edit and distribute corosync.conf. Each returns the exit code. */
#pragma once

#include "cli.h"

int cluster_conf_apply(struct cli *cli);
int cluster_conf_put(struct cli *cli);
int cluster_conf_install(struct cli *cli);
int cluster_conf_reload(struct cli *cli);
int cluster_rename(struct cli *cli);
int cluster_leave(struct cli *cli);

/* cluster_control.c */
int cluster_upgrade(struct cli *cli);
int cluster_force_quorum(struct cli *cli);
