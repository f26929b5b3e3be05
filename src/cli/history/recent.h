/* recent.h: the last changes of a path. */
#pragma once

#include "session.h"

/* Lists the last few on standard error, each with the command that undoes it. */
void recent_print_commands(const struct cli *cli, const char *argument);
