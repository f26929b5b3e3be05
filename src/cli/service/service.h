/* service.h: the subcommands of `coterie service`. */
#pragma once

#include "cli.h"

int service_adopt(struct cli *cli);  /* adopt/adopt.c */
int service_run(struct cli *cli);    /* runner/run.c */
int service_status(struct cli *cli); /* status.c */
int service_wait(struct cli *cli);
int service_diff(struct cli *cli); /* target_commands.c */
int service_recover(struct cli *cli);
int service_publish(struct cli *cli); /* publish.c */
int service_leave(struct cli *cli);   /* roster.c */
int service_discard(struct cli *cli); /* discard.c */
