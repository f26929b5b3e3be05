/* command_line.h: commands that are printed for the user to paste into a shell.
 *
 * Each result is printable, so it needs no cli_shown(). g_free it. */
#pragma once

#include "cli.h"

/* One word of a command. A path is always quoted, another word only if the shell needs that. */
char *shell_word(const char *text);

/* "coterie", then --run-dir if the user gave it, then the words up to the first NULL. */
char *cli_command_line(const struct cli *cli, ...) __attribute__((sentinel));
