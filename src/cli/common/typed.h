/* typed.h: tells a command that somebody has typed from one in a script. It cannot tell it
 * from one behind `ssh -t`. Questions follow consent.h instead. */
#pragma once

#include "cli.h"

/* Whether the terminal's foreground job (base/job.h) is this command alone, perhaps behind a prefix
 * such as sudo. False with --json, and if that cannot be told. */
bool cli_is_typed(const struct cli *cli);
