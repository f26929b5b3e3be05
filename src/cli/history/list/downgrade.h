/* downgrade.h: `coterie history downgrade`. */
#pragma once

#include "cli.h"

int cli_history_downgrade(struct cli *cli);
