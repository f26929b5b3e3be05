/* exclude_options.h: --exclude and --exclude-from of the commands that make a subtree equal to a
 * source. excludes.h has the patterns. Main thread only. */
#pragma once

#include "cli.h"

#include <glib.h>

#define EXCLUDE_OPTIONS                                                                            \
        OPTION("--exclude PATTERN",                                                                \
               "neither write nor delete what matches, as in rsync; may be repeated"),             \
                OPTION("--exclude-from FILE",                                                      \
                       "read such patterns from FILE (- for standard input), one per line")

/* Appends the patterns of both options; g_free them. */
struct cli_problem exclude_options_take(const struct arguments *args, GPtrArray *into);
/* The path is as for excludes_match. */
bool exclude_options_match(const GPtrArray *patterns, const char *path, bool is_directory);

struct exclude_top {
        int root;               /* the mount */
        const char *target;     /* the subtree */
        const char *name;       /* of the top in the command's usage */
        bool source_has_target; /* the source has that path below its own top */
};
/* As in rsync, a leading slash means the top of the copy. A whole path would match nothing, so it
 * is refused. Returns an exit status. */
int exclude_options_check(const struct cli *cli, const GPtrArray *patterns, struct exclude_top top);
