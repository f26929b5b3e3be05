/* command_line.h: commands that are printed for the user to paste into a shell.
 *
 * The commands are printable, so they need no cli_shown(). g_free the results. */
#pragma once

#include "cli.h"

/* One word of a command. A path is always quoted, another word only if the shell needs that. */
char *shell_word(const char *text);
void command_line_append(GString *line, const char *text); /* a space, and that word */

/* "coterie", then --run-dir if the user gave it, then the words up to the first NULL. */
char *cli_command_line(const struct cli *cli, ...) __attribute__((sentinel));

/* Completes the commands that a message names as `coterie ...`, whether it comes from here, from a
 * library or from the daemon. They get --run-dir, also those for another node, which would
 * otherwise act on its default tree. In `coterie repo VERB DIR`, DIR becomes the repository that is
 * in use. cli_message calls it. The rest of the text stays as it is. */
char *cli_complete_commands(const struct cli *cli, const char *message);
