/* init.h: `coterie cluster init`. Private to the command. */
#pragma once

#include "cli.h"

int cluster_init(struct cli *cli);
