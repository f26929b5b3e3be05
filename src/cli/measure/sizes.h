/* sizes.h: `coterie bench sizes`. Its options are in the table of bench.c. */
#pragma once

#include "cli.h"

int bench_sizes(struct cli *cli);
