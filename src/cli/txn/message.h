/* message.h: the option -m, which says why a change is made. A command only has to list
 * OPTION_MESSAGE; submit_entries then sends the text with each of its transactions. */
#pragma once

#include "cli.h"

#define OPTION_MESSAGE                                                                             \
        OPTION("--message TEXT", "say why, for coterie changes; may be repeated", .alias = "-m")

/* Sets cli->message if the command has the option and it was given; g_free that. Returns an exit
 * status, after printing one line if it is not 0. */
int message_take(struct cli *cli);
