/* pattern_file.h: reads a file of patterns or rules as editors save it. Lines end with LF, CR LF or
 * CR. A byte order mark may begin any of them, since files get concatenated. Main thread only. */
#pragma once

#include "cli.h"

#include <glib.h>

/* Returns the lines without their ends; g_strfreev them. The first is line 1, and none is left
 * out. The file "-" is standard input. It can have up to 1 MiB. */
struct cli_problem pattern_file_read(const char *file, GStrv *ret_lines);
/* The same for `len` bytes that were read already. `file` is the name for messages. */
struct cli_problem pattern_file_split(const char *file, const char *bytes, size_t len,
                                      GStrv *ret_lines);
/* A usage error that names the file, and shows the line with that index. */
struct cli_problem pattern_file_problem(const char *file, size_t index, const char *line,
                                        const char *why);
