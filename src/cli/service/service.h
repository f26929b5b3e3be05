/* service.h: the subcommands of `coterie service`. */
#pragma once

#include "cli.h"

int service_run(struct cli *cli);    /* run.c */
int service_status(struct cli *cli); /* status.c */
int service_wait(struct cli *cli);
