/* cluster_conf.h: the subcommands of `coterie cluster` that edit and distribute corosync.conf. Each returns the exit code. */
#pragma once

#include "cluster_arguments.h"

int cluster_conf_apply(struct cli *cli, const struct cluster_arguments *a);
int cluster_conf_put(struct cli *cli, const struct cluster_arguments *a);
int cluster_conf_install(struct cli *cli, const struct cluster_arguments *a);
int cluster_conf_reload(struct cli *cli, const struct cluster_arguments *a);
int cluster_remove(struct cli *cli, const struct cluster_arguments *a);
int cluster_rename(struct cli *cli, const struct cluster_arguments *a);
int cluster_leave(struct cli *cli, const struct cluster_arguments *a);
