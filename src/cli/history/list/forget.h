/* forget.h: `coterie history forget`. Main thread only. */
#pragma once

#include "cli.h"

int cli_history_forget(struct cli *cli);
