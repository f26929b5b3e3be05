/* message.h: makes a message fit to be printed. File names from the command line reach messages by
 * many ways, also through libraries and the daemon, so they are escaped here. */
#pragma once

#include "cli.h"

/* Completes its commands (command_line.h), and escapes what is not printable. Tabs and line breaks
 * stay, unless they are part of a name that the user has typed. g_free it. */
char *cli_message(const struct cli *cli, const char *text);
/* A JSON string of any bytes, with \xNN for those that are not printable. */
json_t *json_escaped(const char *text);
/* For a file's name, which a program may want to open: the same only if it is not UTF-8. */
json_t *json_file_name(const char *name);
